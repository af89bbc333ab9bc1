"""The workloads as lazy frames of Polars. Each function gets the tables that its workload reads, in their order."""
from collections.abc import Callable

import polars as pl
from polars import LazyFrame, col

from pipelines.workloads import COOKIE, LOG_FIELDS, LOG_LINE

ITEMS = pl.Struct({"items": pl.List(pl.Struct({"sku": pl.String, "quantity": pl.Int32, "price": pl.Float64}))})
ORDER = pl.Struct({"state": pl.String, "buyer": pl.Struct({"mail": pl.String}), "items": pl.List(pl.Struct({"sku": pl.String})),
                   "delivery": pl.Struct({"to": pl.Struct({"town": pl.String})})})


def by_user(value: pl.Expr) -> pl.Expr:
    return value.over("user_id", order_by="happened")


def by_action(events: LazyFrame) -> LazyFrame:
    return events.group_by("action", "country").agg(sales=pl.len(), amount=col("amount").sum(), units=col("units").mean())


def large_join(events: LazyFrame, payments: LazyFrame) -> LazyFrame:
    return events.join(payments, on="receipt").group_by("action", "method").agg(sales=pl.len(), net=(col("amount") - col("fee")).sum())


def top_groups(events: LazyFrame) -> LazyFrame:
    groups = events.group_by("user_id", "action").agg(col("amount").sum(), sales=pl.len())
    return groups.sort("sales", "user_id", "action", descending=[True, False, False]).head(100)


def three_tables(events: LazyFrame, users: LazyFrame, products: LazyFrame) -> LazyFrame:
    joined = events.join(users, on="user_id").join(products, on="product_id")
    return joined.group_by("segment", "category").agg(sales=pl.len(), listed=(col("units") * col("list_price")).sum())


def statistics(events: LazyFrame) -> LazyFrame:
    return events.group_by("product_id").agg(col("depot").mode().first(), correlation=pl.corr("units", "amount"),
                                             middle=col("amount").median(), returned=(col("action") == "return").sum())


def best_of_group(events: LazyFrame) -> LazyFrame:
    """Polars has no maximum of structs."""
    return events.group_by("user_id").agg(col("country").first(), col("amount").max(), last_store=col("store").max_by("happened"),
                                          id=col("id").filter(col("amount") == col("amount").max()).max())


def top_two(events: LazyFrame) -> LazyFrame:
    best = col("id", "amount").top_k_by(["amount", "id"], 2, reverse=[False, True])
    return events.group_by("user_id").agg(best).explode("id", "amount")


def regex_groups(lines: LazyFrame) -> LazyFrame:
    return lines.select("id", col("line").str.extract_groups(LOG_LINE).struct.rename_fields(LOG_FIELDS)).unnest("line")


def date_patterns(lines: LazyFrame) -> LazyFrame:
    parsed = lines.select("id", logged=col("stamp").str.to_datetime("%d.%m.%Y %H:%M:%S", time_unit="us"))
    return parsed.with_columns(hour_label=col("logged").dt.strftime("%Y-%m-%d %H"))


def json_paths(orders: LazyFrame) -> LazyFrame:
    """`json_path_match` would parse each text four times."""
    return orders.select("id", col("body").str.json_decode(ORDER)).unnest("body").select(
        "id", "state", col("buyer").struct.field("mail"), col("delivery").struct.field("to").struct.field("town"),
        col("items").list.first().struct.field("sku"))


def json_explode(orders: LazyFrame) -> LazyFrame:
    items = orders.select("id", col("body").str.json_decode(ITEMS).struct.field("items")).explode("items").unnest("items")
    return items.select("id", "sku", amount=col("quantity") * col("price"))


def as_of(recent: LazyFrame, rates: LazyFrame) -> LazyFrame:
    joined = recent.sort("happened").join_asof(rates.sort("since"), left_on="happened", right_on="since", by="store",
                                               check_sortedness=False)
    return joined.select("id", commission=col("amount") * col("rate"))


QUERIES: dict[str, Callable[..., LazyFrame]] = {
    "large_join": large_join,
    "distinct": lambda events: events.select("user_id", "country", "day").unique(),
    "top_groups": top_groups,
    "small_join": lambda events, stores: events.join(stores, on="store").group_by("region").agg(col("amount").sum(), sales=pl.len()),
    "medium_joins": three_tables,
    "few_groups": by_action,
    "two_distincts": lambda events: events.group_by("user_id").agg(products=col("product_id").n_unique(), stores=col("store").n_unique()),
    "collect_list": lambda events: events.group_by("user_id").agg(products=col("product_id")),
    "statistics": statistics,
    "best_of_group": best_of_group,
    "lag_and_total": lambda events: events.select("id", earlier=by_user(col("units").shift()), total=by_user(col("amount").cum_sum())),
    "top_two": top_two,
    "moving_mean": lambda recent: recent.select("id", mean=col("amount").rolling_mean(7, min_samples=1).over("store", order_by="id")),
    "count_over": lambda events: events.select("id", sales=pl.len().over("user_id")),
    "wide_dedup": lambda views: views.filter(col("viewed") == col("viewed").max().over("visitor")),
    "wide_sort": lambda views: views.sort("viewed"),
    "wide_latest": lambda views: views.sort("viewed", "id", descending=[True, False]).head(100),
    "lookup": lambda views: views.filter(col("cookie") == COOKIE),
    "struct_field": lambda views: views.group_by(col("client").struct.field("screen").struct.field("form")).agg(views=pl.len()),
    "regex_groups": regex_groups,
    "date_patterns": date_patterns,
    "json_paths": json_paths,
    "json_explode": json_explode,
    "between": lambda parcels, zones: parcels.join_where(
        zones, col("postcode") >= col("lowest"), col("postcode") <= col("highest")).select("id", "carrier"),
    "as_of": as_of,
    "many_columns": lambda features: features.with_columns(
        col("^count_.*$").fill_null(0), col("^score_.*$") * 2, col("^label_.*$").str.to_uppercase()),
    "many_partitions": lambda recent: recent,
    "s3_small_files": by_action,
    "s3_scan": lambda events: events.group_by("action").agg(
        (col("amount") * col("units")).sum(), col("receipt").max(), latest=col("happened").max()),
    "s3_join": three_tables,
    "s3_partitions": lambda recent: recent.select("id", "happened", "store", "amount", shard=col("user_id") % 100),
    "s3_one_row": lambda: LazyFrame({"id": [1], "name": ["one"]}),
}
