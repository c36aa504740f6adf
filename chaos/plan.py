"""Another name of records/plan.py, for programs that read and write plans."""

from chaos.records.kinds import kind_name, target_name
from chaos.records.plan import KILLS, Plan, Step, make_plan, make_rounds, read_plan

__all__ = ["KILLS", "Plan", "Step", "kind_name", "make_plan", "make_rounds", "read_plan", "target_name"]
