"""Problems (domain/problems.py) as Protobuf messages."""

from tinysns.domain.problems import Problem
from tinysns.wire.v1 import problem_pb2


def encode_problem(problem: Problem | None) -> problem_pb2.Problem | None:
    if problem is None:
        return None
    return problem_pb2.Problem(code=problem.code, sentence=problem.sentence, fields=problem.fields)


def decode_problem(message: problem_pb2.Problem) -> Problem | None:
    """Return None for a field that is not set."""
    return Problem(message.code, message.sentence, dict(message.fields)) if message.code else None
