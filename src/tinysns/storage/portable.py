"""What backup_file.py shares with the other modules. The control machine imports it with Python 3.9, without apsw."""

APPLICATION_ID = 0x534E5321  # "SNS!"; identifies our files, also for `file sns.db`


class StateError(Exception):
    """The state on disk cannot be used. str() is a sentence that says why, and what to do."""

    def __init__(self, problem: str, remedy: str = "") -> None:
        self.problem = problem
        super().__init__(f"{problem}; {remedy}" if remedy else problem)
