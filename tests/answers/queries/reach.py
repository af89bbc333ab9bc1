"""The rules and operators that the statements have reached, by EXPLAIN and the records of the master."""
import collections
import re

import processes
import pyarrow

OPERATORS = """AggregateExec BoundedWindowAggExec CoalescePartitionsExec CrossJoinExec DeltaFilesScanExec DeltaWriteExec EmptyExec
    FilterExec GlobalLimitExec HashJoinExec InterleaveExec LazyMemoryExec LocalLimitExec NestedLoopJoinExec PlaceholderRowExec
    ProjectionExec RangeBoundsExec RangeRouteExec RangeSampleExec RepartitionExec ScalarSubqueryExec SortExec SortMergeJoinExec
    SortPreservingMergeExec StreamingTableExec SubplanExec UnionExec UnnestExec WindowAggExec WindowGroupLimitExec""".split()
SPILLING = ["AggregateExec", "HashJoinExec", "SortExec"]
# Rules that EXPLAIN cannot show at work, by the reason.
EXEMPT = {
    "off by default": "unions_to_filter filter_null_join_keys extract_leaf_expressions push_down_leaf_projections WindowTopN "
                      "HashJoinBuffering LimitAggregation LimitPushPastWindows",
    "need a rule that is off, or a scan that can sort": "TopKRepartition PushdownSort",
    "have shapes of their own, but leave no trace in EXPLAIN": "char_comparisons doubtful_keys",
    "only check": "SanityCheckPlan",
}


class Coverage:
    def __init__(self) -> None:
        self.rules: dict[str, bool] = {}
        self.operators: collections.Counter[str] = collections.Counter()

    def add_explanation(self, explained: pyarrow.Table) -> None:
        """Of EXPLAIN VERBOSE or EXPLAIN ANALYZE."""
        steps = list(zip(*(column.to_pylist() for column in explained.columns), strict=True))
        # The first physical rule is printed after the plan with its schemas, and so never has the text above it.
        unchanged = ("SAME TEXT AS ABOVE", dict(steps).get("initial_physical_plan"))
        for step, plan in steps:
            if rule := step.partition(" after ")[2]:
                self.rules[rule] = self.rules.get(rule, False) or plan not in unchanged
            elif step in ("physical_plan", "Plan with Metrics"):
                self.operators.update(set(re.findall(r"^ *(\w+Exec)", plan, re.MULTILINE)))
                self.operators.update({f"spilling {name}" for name in re.findall(r"(\w+Exec).*spill_count=[1-9]", plan)})

    def add_records(self, cluster: processes.Cluster) -> None:
        for application in cluster.get("/api/v1/records")["applications"]:
            for query in cluster.get(f"/api/v1/records/{application['app_id']}")["queries"]:
                self.operators.update({operator["name"] for stage in query["stages"] for operator in stage["operators"]})

    def report(self) -> str:
        exempt = " ".join(EXEMPT.values()).split()
        rules = [rule for rule, is_reached in self.rules.items() if not is_reached and rule not in exempt]
        operators = [name for name in [*OPERATORS, *(f"spilling {name}" for name in SPILLING)] if not self.operators[name]]
        return "\n".join([*(f"rules that are left out ({reason}): {names}" for reason, names in EXEMPT.items()),
                          f"rules: {sum(self.rules.values())} reached; not reached: {', '.join(rules) or 'none'}",
                          f"operators: {len(self.operators)} reached; not reached: {', '.join(operators) or 'none'}"])
