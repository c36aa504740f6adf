"""Makes the output of other programs safe for XML, JSON, HTML and terminals.

Only reports apply it. The checks compare the original text, in which an escape sequence would be a finding.
"""

import re

_TERMINAL_CODE = re.compile(r"\x1b(?:\[[0-9;?]*[A-Za-z]|\([AB0]|\][^\x07\x1b\n]*(?:\x07|\x1b\\))")
_UNPRINTABLE = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]")


def readable(text: str) -> str:
    """Remove colours and cursor movements, and spell out other control characters and lone surrogates, as in \\x07."""
    plain = _TERMINAL_CODE.sub("", text).replace("\r\n", "\n")
    return _UNPRINTABLE.sub(lambda found: found[0].encode("unicode_escape").decode(), plain)
