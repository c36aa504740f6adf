"""Read text as editors save it: in UTF-8, UTF-16 or UTF-32, with any line ends, with or without a byte order mark.

This is for files with settings, tokens and certificates. cli/lines.py reads standard input.
"""

import codecs
import errno
import re
from functools import lru_cache
from pathlib import Path

BYTE_ORDER_MARK = "\ufeff"
LINE_END = re.compile(r"\r\n|\r|\n")

# UTF-32 comes first, because one of its marks begins with one of UTF-16.
_MARKS = {
    codecs.BOM_UTF32_LE: "UTF-32-LE",
    codecs.BOM_UTF32_BE: "UTF-32-BE",
    codecs.BOM_UTF16_LE: "UTF-16-LE",
    codecs.BOM_UTF16_BE: "UTF-16-BE",
    codecs.BOM_UTF8: "UTF-8",
}
# Settings, tokens and certificates never have a zero character. So without a mark, zero bytes show their encoding.
_ZEROS = {
    rb"[^\0]\0\0\0": "UTF-32-LE",
    rb"\0\0\0[^\0]": "UTF-32-BE",
    rb"[^\0]\0": "UTF-16-LE",
    rb"\0[^\0]": "UTF-16-BE",
}


def marked_encoding(head: bytes) -> str | None:
    """Return the encoding that a byte order mark names, or None if these first bytes have none. Four are enough."""
    return next((name for mark, name in _MARKS.items() if head.startswith(mark)), None)


def read_text(path: Path, errors: str = "strict") -> str:
    """Return the text of a file, with "\\n" as line end. Raise OSError, also if the file is not text.

    `errors`: as in `bytes.decode`.
    """
    raw = path.read_bytes()
    encoding = marked_encoding(raw) or next((name for zeros, name in _ZEROS.items() if re.match(zeros, raw)), "UTF-8")
    try:
        text = raw.decode(encoding, errors)
    except UnicodeDecodeError as e:
        line = len(LINE_END.split(raw[: e.start].decode(encoding)))
        raise OSError(errno.EILSEQ, f"line {line} is not {encoding} text; save the file as UTF-8", str(path)) from None
    return LINE_END.sub("\n", text.removeprefix(BYTE_ORDER_MARK))


def read_certificates(path: Path) -> bytes:
    """Return the certificates of a PEM file, as gRPC takes them. Raise OSError, or ssl.SSLError if it has none."""
    pem = read_text(path, errors="ignore").encode("ascii", "ignore")  # other characters can only be in comments
    if not _has_certificates(pem):  # gRPC would only report that it cannot connect
        import ssl

        sentence = "expected a PEM file, with a whole block from -----BEGIN CERTIFICATE----- on"
        raise ssl.SSLError(errno.EINVAL, sentence, str(path))
    return pem


@lru_cache(maxsize=8)  # the check costs as much as a connection
def _has_certificates(pem: bytes) -> bool:
    import ssl  # slow to import, and needed only for TLS

    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=pem.decode())
    except (ssl.SSLError, ValueError):  # ValueError: the file is empty
        return False
    return True
