"""Explain failed calls to people who do not know gRPC."""

import re

import grpc

NO_ANSWER = "no answer in time"
NOT_LISTENING = "nothing listens there"
NO_ROUTE = "no route to that address"
# The words of gRPC for a connection that has ended.
_LOST = re.compile("Connection reset|Broken pipe|GOAWAY|RST_STREAM|Cancelling all calls|ping timeout|End of TCP")


def reason(error: grpc.aio.AioRpcError) -> str:
    """Return why the call failed, as a phrase to print after the address of the process."""
    details = error.details() or ""
    if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED or "timed out" in details or "handshaker shutdown" in details:
        return NO_ANSWER
    if "WRONG_VERSION_NUMBER" in details:
        return "this port does not use TLS; check the port"
    if "CERTIFICATE_VERIFY_FAILED" in details or "Verification" in details:
        return "cannot verify its certificate; check the CA file and the port"
    if "refused" in details:
        return NOT_LISTENING
    if "unreachable" in details.lower() or "No route" in details:
        return NO_ROUTE
    if error.code() is grpc.StatusCode.UNIMPLEMENTED or "HTTP/2" in details:
        return "another kind of server listens there; check the port"
    if details == "Socket closed" or details.endswith(": Socket closed"):
        return "it closed the connection; check the port, and set SNS_CA if it uses TLS"
    if "resolv" in details or "DNS resolution" in details:
        return "cannot resolve that name"
    if _LOST.search(details):
        return "the connection broke"
    if details.startswith("failed to connect"):
        return "cannot connect to it"
    return details or error.code().name
