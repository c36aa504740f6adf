"""Delete a post with DeletePost, in a cluster below the level ALL_NUMBERED.

This call has no stored answer. After a try with an unknown effect, a missing post or a refusal proves nothing.
"""

from tinysns.client._links.calls import read
from tinysns.client._links.picker import Picker
from tinysns.client._links.retry import Refusals, Work
from tinysns.client.errors import Definite, Indefinite, Reason, SnsError
from tinysns.client.waits import Waiting
from tinysns.domain.writes import Answer, Deletion, Outcome
from tinysns.rpc import calls
from tinysns.wire.v1.sns_pb2 import DeletePostRequest


async def delete(
    picker: Picker, waiting: Waiting, deletion: Deletion, token: str, tries: Refusals
) -> Answer | SnsError:
    """Return the answer, or the error for the caller."""
    request = DeletePostRequest(author=deletion.author, position=deletion.position)
    try:
        reply = await read(picker, waiting, calls.delete_post, request, token, tries.note, Work.DELETION)
    except Definite as e:
        if tries.may_have_applied and e.reason is not Reason.UNKNOWN_USER:  # such a user has never had a post
            return Indefinite(f"{e}; an earlier try may have deleted the post")
        return e
    if reply.found:
        return Answer(Outcome.DONE)
    if tries.may_have_applied:
        return Indefinite(f"{deletion.author!r} has no post at {deletion.position}; this call may have deleted it")
    return Answer(Outcome.NO_SUCH_POST)
