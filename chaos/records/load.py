"""The load of a run: its clients, and their pace. chaos/traffic starts them."""

from dataclasses import dataclass, field

RESERVE = 1 / 3  # of all cores stays idle
STOPPED_SECONDS = 45.0  # long enough to fill the follower's TCP buffer, and then to exceed the server's timeouts
_MIN_COURSE_EVERY_MS = 20.0


@dataclass(frozen=True, slots=True)
class Pace:
    """How fast a writer posts."""

    every_ms: float = 5.0
    steady: bool = False  # posts that are late are sent later, not left out


@dataclass(frozen=True, slots=True)
class Load:
    """How many clients there are, and the pace of the writers."""

    writers: int = 3
    followers: int = 3
    pace: Pace = field(default_factory=Pace)
    mixers: int = 0  # follow and unfollow the writers all the time
    visitors: int = 0  # read all the time, and log in again and again as new clients
    course_families: tuple[str, ...] = ()  # a course client for each; each follows the one before it, or the probe
    stopped_follower: bool = False  # see traffic/suspension.py
    crowd: int = 0  # clients that follow one slow author, see traffic/crowd.py
    probe: bool = False  # see traffic/probe.py

    @property
    def course_every_ms(self) -> float:
        """The interval of the first course client, whose posts the second one receives."""
        return max(_MIN_COURSE_EVERY_MS, 2 * self.pace.every_ms)

    def __str__(self) -> str:
        crowd = f" --crowd {self.crowd}" if self.crowd else ""
        return f"--writers {self.writers} --followers {self.followers} --every-ms {self.pace.every_ms:g}{crowd}"


LIGHTEST = Load(writers=1, followers=1, pace=Pace(every_ms=50))
