"""The workloads as lazy frames of Polars. Each function gets the tables that its workload reads, in their order."""
from collections.abc import Callable

import polars as pl
from polars import LazyFrame, col

from pipelines.workloads import COOKIE, LOG_LINE

ITEMS = pl.Struct({"items": pl.List(pl.Struct({"sku": pl.String, "quantity": pl.Int32, "price": pl.Float64}))})
PATHS = {"state": "$.state", "mail": "$.buyer.mail", "town": "$.delivery.to.town", "sku": "$.items[0].sku"}


def by_user(value: pl.Expr) -> pl.Expr:
    return value.over("user_id", order_by="happened")


def by_action(events: LazyFrame) -> LazyFrame:
    return events.group_by("action", "country").agg(sales=pl.len(), amount=col("amount").sum(), units=col("units").mean())


def three_tables(events: LazyFrame, users: LazyFrame, products: LazyFrame) -> LazyFrame:
    joined = events.join(users, on="user_id").join(products, on="product_id")
    return joined.group_by("segment", "category").agg(sales=pl.len(), listed=(col("units") * col("list_price")).sum())


def max_of_struct(events: LazyFrame) -> LazyFrame:
    """Polars has no maximum of structs."""
    return events.group_by("user_id").agg(col("amount").max(), col("id").filter(col("amount") == col("amount").max()).max())


def top_two(events: LazyFrame) -> LazyFrame:
    best = col("id", "amount").top_k_by(["amount", "id"], 2, reverse=[False, True])
    return events.group_by("user_id").agg(best).explode("id", "amount")


def sessions(events: LazyFrame) -> LazyFrame:
    is_first = (col("happened").diff() > pl.duration(minutes=30)).fill_null(True)
    visits = events.with_columns(visit=by_user(is_first.cum_sum())).group_by("user_id", "visit")
    return visits.agg(steps=pl.len(), began=col("happened").min(), amount=col("amount").sum())


def json_explode(orders: LazyFrame) -> LazyFrame:
    items = orders.select("id", col("body").str.json_decode(ITEMS).struct.field("items")).explode("items").unnest("items")
    return items.select("id", "sku", amount=col("quantity") * col("price"))


def date_patterns(lines: LazyFrame) -> LazyFrame:
    parsed = lines.select("id", logged=col("stamp").str.to_datetime("%d.%m.%Y %H:%M:%S", time_unit="us"))
    return parsed.with_columns(hour_label=col("logged").dt.strftime("%Y-%m-%d %H"))


def regexes(lines: LazyFrame) -> LazyFrame:
    line = col("line").str
    return lines.filter(line.contains("(GET|POST) /(shop|help)/")).select(
        "id", status=line.extract(LOG_LINE, 4), route=line.extract(LOG_LINE, 3).str.replace_all("[0-9]+", "N"))


def as_of(events: LazyFrame, rates: LazyFrame) -> LazyFrame:
    joined = events.sort("happened").join_asof(rates.sort("since"), left_on="happened", right_on="since", by="store",
                                               check_sortedness=False)
    return joined.select("id", commission=col("amount") * col("rate"))


def history(events: LazyFrame, prices: LazyFrame) -> LazyFrame:
    holds = col("happened").is_between(col("valid_from"), col("valid_to"), closed="left")
    return events.join(prices, on="product_id").filter(holds).select("id", "price")


QUERIES: dict[str, Callable[..., LazyFrame]] = {
    "few_groups": by_action,
    "many_groups": lambda events: events.group_by("user_id").agg(
        col("amount").sum(), spread=col("units").max() - col("units").min(), latest=col("happened").max()),
    "tiny_groups": lambda events: events.group_by("store", "day", "action", "units").agg(col("amount").sum(), sales=pl.len()),
    "small_joins": three_tables,
    "large_join": lambda events, payments: events.join(payments, on="receipt", how="left").select("id", "amount", "method", "fee"),
    "two_distincts": lambda events: events.group_by("user_id").agg(products=col("product_id").n_unique(), stores=col("store").n_unique()),
    "collect_list": lambda events: events.group_by("user_id").agg(products=col("product_id")),
    "collect_set": lambda events: events.group_by("user_id").agg(actions=col("action").unique()),
    "corr": lambda events: events.group_by("product_id").agg(correlation=pl.corr("units", "amount")),
    "mode": lambda events: events.group_by("product_id").agg(col("depot").mode().first()),
    "count_if": lambda events: events.group_by("user_id").agg(
        returned=(col("action") == "return").sum(), costly=(col("amount") > 250).sum()),
    "max_by_and_first": lambda events: events.group_by("user_id").agg(col("country").first(), last_store=col("store").max_by("happened")),
    "quantiles": lambda events: events.group_by("product_id").agg(
        middle=col("amount").median(), high=col("amount").quantile(0.9, "linear")),
    "max_of_struct": max_of_struct,
    "lag_and_total": lambda events: events.select("id", earlier=by_user(col("units").shift()), total=by_user(col("amount").cum_sum())),
    "top_two": top_two,
    "sessions": sessions,
    "dense_rank": lambda events: events.select("id", place=col("day").rank("dense").over("store")),
    "moving_mean": lambda events: events.select("id", mean=col("amount").rolling_mean(7, min_samples=1).over("product_id", order_by="id")),
    "forward_fill": lambda events: events.select("id", by_user(col("coupon").forward_fill())),
    "count_over": lambda events: events.select("id", sales=pl.len().over("user_id")),
    "lookup": lambda views: views.filter(col("cookie") == COOKIE),
    "struct_field": lambda views: views.group_by(col("client").struct.field("screen").struct.field("form")).agg(views=pl.len()),
    "json_paths": lambda orders: orders.select("id", **{name: col("body").str.json_path_match(path) for name, path in PATHS.items()}),
    "json_explode": json_explode,
    "date_patterns": date_patterns,
    "regexes": regexes,
    "dedup": lambda events: events.group_by("user_id", "action").agg(col("id", "happened", "store", "amount").max_by("happened")),
    "between": lambda parcels, zones: parcels.join_where(
        zones, col("postcode") >= col("lowest"), col("postcode") <= col("highest")).select("id", "carrier"),
    "as_of": as_of,
    "history": history,
    "sort": lambda recent: recent.sort("receipt"),
    "partitions": lambda recent: recent,
    "s3_small_files": by_action,
    "s3_scan": lambda events: events.group_by("action").agg(
        (col("amount") * col("units")).sum(), col("receipt").max(), latest=col("happened").max()),
    "s3_join": three_tables,
    "s3_partitions": lambda recent: recent.select("id", "happened", "store", "amount", shard=col("user_id") % 100),
}
