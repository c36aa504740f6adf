"""Numbers with their nouns, for the messages and reports of a run."""


def counted(number: int, noun: str, plural: str = "") -> str:
    """Return "1 master" or "1,200 masters". `plural`: needed unless it is the noun with an s."""
    return f"{number:,} {noun if number == 1 else plural or f'{noun}s'}"
