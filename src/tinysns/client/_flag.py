"""A flag that one thread sets, and others wait for."""

import threading


class Flag:
    """Replaces threading.Event on the threads of a user's program.

    `Event.wait` holds a lock. Ctrl-C can leave it held, and a signal handler that waits for the same event needs it.
    Here, waiters share no lock, so any signal can interrupt `wait` at any step.
    """

    def __init__(self) -> None:
        self._is_set = False
        # Each waiter blocks on its own lock. In Python 3.11, a SimpleQueue can lose its timeout after a signal.
        self._waiters: list[threading.Lock] = []

    def set(self) -> None:
        self._is_set = True
        while self._waiters:
            self._waiters.pop().release()

    def wait(self, seconds: float | None = None) -> bool:
        """Wait for at most this time, and return whether the flag is set."""
        if self._is_set:
            return True
        waiter = threading.Lock()
        waiter.acquire()
        self._waiters.append(waiter)
        if not self._is_set:  # `set` may have missed this waiter
            waiter.acquire(timeout=-1 if seconds is None else seconds)
        return self._is_set
