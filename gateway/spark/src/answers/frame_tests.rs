//! What data frames give and say about themselves, over a warehouse on disk.

use arrow::array::AsArray as _;
use lake_spark_proto::analyze_plan_request::{self as asks, Analyze};
use lake_spark_proto::analyze_plan_response::Result as Analysis;
use lake_spark_proto::data_type::Kind;
use lake_spark_proto::expression::literal::LiteralType;
use lake_spark_proto::expression::{
    Alias, ExprType, ExpressionString, Literal, SortOrder, UnresolvedAttribute, UnresolvedExtractValue,
    UnresolvedFunction, UnresolvedRegex, UnresolvedStar, UpdateFields,
};
use lake_spark_proto::join::JoinType;
use lake_spark_proto::plan::OpType as PlanType;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{
    Expression, Filter, LateralJoin, Plan, Project, Relation, RelationCommon, Sample, Sort,
    UnresolvedTableValuedFunction, WithColumns,
};
use prost::Message as _;

use super::tests::{client, rows as query, sent};
use super::*;
use crate::analysis;
use crate::messages::encode;

const NESTED: &str = "SELECT named_struct('b', 1, 'e', named_struct('f', 2, 'g', 3)) AS r, map('b', 4) AS m";

fn expression(kind: ExprType) -> Bytes {
    encode(&Expression { expr_type: Some(kind), ..Expression::default() })
}

fn column(called: &str) -> Bytes {
    let column = UnresolvedAttribute { unparsed_identifier: called.to_owned(), ..UnresolvedAttribute::default() };
    expression(ExprType::UnresolvedAttribute(column))
}

fn value(kind: LiteralType) -> Bytes {
    expression(ExprType::Literal(encode(&Literal { literal_type: Some(kind), data_type: None })))
}

fn select(input: Bytes, expressions: Vec<Bytes>) -> Bytes {
    let project = Project { input: Some(input), expressions };
    encode(&Relation { rel_type: Some(RelType::Project(project)), ..Relation::default() })
}

fn root(relation: Bytes) -> Bytes {
    encode(&Plan { op_type: Some(PlanType::Root(relation)) })
}

/// What `df.show()` prints, without blanks.
async fn shown_by(client: &Client, relation: Bytes) -> String {
    let mut frame = Box::pin(plan::frame_of(client, Some(&root(relation)))).await.unwrap();
    frame.print = Some(Print { form: Form::Table, rows: 20, truncate: 0 });
    let batch = Box::pin(find(client, frame)).await.unwrap().rows.next().await.unwrap().unwrap();
    batch.column(0).as_string::<i32>().value(0).replace(' ', "")
}

async fn ask(client: &Client, asked: Analyze) -> Analysis {
    Box::pin(analysis::answer(client, Some(asked))).await.unwrap()
}

/// `df.select(df.r.b, df.r.e.f, df.m.b)`
#[tokio::test(flavor = "multi_thread")]
async fn a_field_is_named_with_a_point_and_a_value_of_a_map_with_brackets() {
    let (_directory, client) = client().await;
    let get = |child: Bytes, key: &str| {
        let extraction = Some(value(LiteralType::String(key.to_owned())));
        expression(ExprType::UnresolvedExtractValue(UnresolvedExtractValue { child: Some(child), extraction }))
    };
    let parts = vec![get(column("r"), "b"), get(get(column("r"), "e"), "f"), get(column("m"), "b")];
    let found = shown_by(&client, select(query(NESTED), parts)).await;
    assert!(found.contains("|r.b|r.e.f|m[b]|") && found.contains("|1|2|4|"), "{found}");
}

/// `df.select(df.r.withField("d", lit(5)).dropFields("e.g"))`
#[tokio::test(flavor = "multi_thread")]
async fn a_struct_gets_a_field_and_loses_one() {
    let (_directory, client) = client().await;
    let update = |of: Bytes, field: &str, value_expression: Option<Bytes>| {
        let update = UpdateFields { struct_expression: Some(of), field_name: field.to_owned(), value_expression };
        expression(ExprType::UpdateFields(update))
    };
    let updated = update(update(column("r"), "d", Some(value(LiteralType::Integer(5)))), "e.g", None);
    let found = shown_by(&client, select(query(NESTED), vec![updated])).await;
    assert!(found.contains("|{1,{2},5}|"), "{found}");
}

/// `df.select(explode("m"))`
#[tokio::test(flavor = "multi_thread")]
async fn a_map_explodes_into_keys_and_values_and_an_array_into_one_column() {
    let (_directory, client) = client().await;
    for (function, of, expected) in
        [("explode", "m", "|key|value|"), ("explode_outer", "m", "|key|value|"), ("explode", "a", "|col|")]
    {
        let (function_name, arguments) = (function.to_owned(), vec![column(of)]);
        let call = UnresolvedFunction { function_name, arguments, ..UnresolvedFunction::default() };
        let input = query("SELECT map('b', 4) AS m, array(4) AS a");
        let found = shown_by(&client, select(input, vec![expression(ExprType::UnresolvedFunction(call))])).await;
        assert!(found.contains(expected) && found.contains("|4|"), "{found}");
    }
}

/// `df.pandas_api()`
#[tokio::test(flavor = "multi_thread")]
async fn rows_are_numbered_for_pandas() {
    let (_directory, client) = client().await;
    let (function_name, arguments) = ("distributed_sequence_id".to_owned(), vec![value(LiteralType::Boolean(true))]);
    let call = UnresolvedFunction { function_name, arguments, ..UnresolvedFunction::default() };
    let numbered = select(sent(&[7, 8]), vec![expression(ExprType::UnresolvedFunction(call)), column("id")]);
    let found = shown_by(&client, numbered).await;
    assert!(found.contains("|0|7|\n|1|8|"), "{found}");
}

/// `df.select(df.id.alias("a", metadata=…), df.id).withMetadata("id", …).select("id", "a", lit(1)).schema`
#[tokio::test(flavor = "multi_thread")]
async fn a_column_keeps_its_metadata() {
    let (_directory, client) = client().await;
    let alias = |called: &str, metadata: &str| Alias {
        expr: Some(column("id")),
        name: vec![called.to_owned()],
        metadata: Some(metadata.to_owned()),
    };
    let (first, second) = (r#"{"max": 99}"#, r#"{"unit": "m"}"#);
    let input = select(sent(&[1]), vec![expression(ExprType::Alias(alias("a", first))), column("id")]);
    let changed = WithColumns { input: Some(input), aliases: vec![alias("id", second)] };
    let changed = encode(&Relation { rel_type: Some(RelType::WithColumns(changed)), ..Relation::default() });
    let plan = Some(root(select(changed, vec![column("id"), column("a"), value(LiteralType::Integer(1))])));
    let Analysis::Schema(found) = ask(&client, Analyze::Schema(asks::Schema { plan })).await else {
        panic!("no schema")
    };
    let kind = lake_spark_proto::DataType::decode(found.schema.unwrap()).unwrap().kind;
    let Some(Kind::Struct(row)) = kind else { panic!("no row") };
    let found: Vec<Option<&str>> = row.fields.iter().map(|field| field.metadata.as_deref()).collect();
    assert_eq!(found, [Some(second), Some(first), None]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_rows_of_the_client_are_local() {
    let (_directory, client) = client().await;
    for (relation, expected) in [(sent(&[1]), true), (query("SELECT 1"), false)] {
        let asked = Analyze::IsLocal(asks::IsLocal { plan: Some(root(relation)) });
        let Analysis::IsLocal(found) = ask(&client, asked).await else { panic!("another answer") };
        assert_eq!(found.is_local, expected);
    }
}

/// `df.persist(StorageLevel.DISK_ONLY).storageLevel`
#[tokio::test(flavor = "multi_thread")]
async fn a_data_frame_has_its_storage_level_until_it_is_unpersisted() {
    let (_directory, client) = client().await;
    let frame = |plan_id: i64| {
        let common = Some(RelationCommon { plan_id: Some(plan_id), ..RelationCommon::default() });
        Some(encode(&Relation { common, rel_type: None }))
    };
    let disk = Some(Bytes::from_static(&[0x08, 1, 0x28, 1]));
    let persist = Analyze::Persist(asks::Persist { relation: frame(1), storage_level: disk.clone() });
    let unpersist = Analyze::Unpersist(asks::Unpersist { relation: frame(1), blocking: None });
    for (change, plan_id, is_on_disk) in [(persist.clone(), 1, true), (persist, 2, false), (unpersist, 1, false)] {
        ask(&client, change).await;
        let asked = Analyze::GetStorageLevel(asks::GetStorageLevel { relation: frame(plan_id) });
        let Analysis::GetStorageLevel(found) = ask(&client, asked).await else { panic!("another answer") };
        assert_eq!(found.storage_level == disk, is_on_disk, "{plan_id}");
    }
}

fn called(function: &str, arguments: Vec<Bytes>) -> Bytes {
    let call = UnresolvedFunction { function_name: function.to_owned(), arguments, ..UnresolvedFunction::default() };
    expression(ExprType::UnresolvedFunction(call))
}

fn text(text: &str) -> Bytes {
    expression(ExprType::ExpressionString(ExpressionString { expression: text.to_owned() }))
}

fn relation(kind: RelType) -> Bytes {
    encode(&Relation { rel_type: Some(kind), ..Relation::default() })
}

/// `df.select(rand(42))`, `df.withColumn("r", rand(42) + 1)` and `df.select(count(rand(42)))`
#[tokio::test(flavor = "multi_thread")]
async fn a_seed_of_the_program_gives_the_numbers_of_spark() {
    let (_directory, client) = client().await;
    let random = || called("rand", vec![value(LiteralType::Integer(42))]);
    let found = shown_by(&client, select(sent(&[7, 8]), vec![random()])).await;
    assert!(found.contains("|rand(42)|") && found.contains("|0.619189") && found.contains("|0.509601"), "{found}");
    let sum = called("+", vec![random(), value(LiteralType::Integer(1))]);
    let aliases = vec![Alias { expr: Some(sum), name: vec!["r".to_owned()], metadata: None }];
    let changed = relation(RelType::WithColumns(WithColumns { input: Some(sent(&[7])), aliases }));
    let found = shown_by(&client, changed).await;
    assert!(found.contains("|7|1.619189"), "{found}");
    let found = shown_by(&client, select(sent(&[7, 8]), vec![called("count", vec![random()])])).await;
    assert!(found.contains("|2|"), "{found}");
}

/// `df.filter(rand(42) < 0.6)`, `df.sample(0.6, seed=42)` and `df.orderBy(rand(42))`
#[tokio::test(flavor = "multi_thread")]
async fn a_seed_chooses_the_same_rows_in_whatever_order_they_come() {
    let (_directory, client) = client().await;
    // The numbers are 0.62, 0.51 and 0.83.
    let random = || called("rand", vec![value(LiteralType::Integer(42))]);
    for ids in [[7, 8, 9], [8, 9, 7]] {
        let input = || Some(sent(&ids));
        let filter = |condition| RelType::Filter(Filter { input: input(), condition: Some(condition) });
        let sample = Sample { input: input(), upper_bound: 0.6, seed: Some(42), ..Sample::default() };
        let order = vec![SortOrder { child: Some(random()), ..SortOrder::default() }];
        for (kind, expected) in [
            (filter(called("<", vec![random(), value(LiteralType::Double(0.6))])), "+\n|8|\n+"),
            (filter(text("rand(42) < 0.6")), "+\n|8|\n+"),
            (RelType::Sample(sample), "+\n|8|\n+"),
            (RelType::Sort(Sort { input: input(), order, ..Sort::default() }), "+\n|8|\n|7|\n|9|\n+"),
        ] {
            let found = shown_by(&client, relation(kind)).await;
            assert!(found.contains("\n|id|\n") && found.contains(expected), "{ids:?}: {found}");
        }
    }
}

/// `df.select("*", "a")` and `df.selectExpr("*", "a + 1 AS a")`
#[tokio::test(flavor = "multi_thread")]
async fn beside_a_star_may_be_a_column_with_one_of_its_names() {
    let (_directory, client) = client().await;
    let all = expression(ExprType::UnresolvedStar(UnresolvedStar::default()));
    for (items, expected) in [(vec![all, column("a")], "|1|5|1|"), (vec![text("*"), text("a + 1 AS a")], "|1|5|2|")] {
        let found = shown_by(&client, select(query("SELECT 1 AS a, 5 AS b"), items)).await;
        assert!(found.contains("|a|b|a|") && found.contains(expected), "{found}");
    }
}

/// `df.select([])`
#[tokio::test(flavor = "multi_thread")]
async fn a_data_frame_without_columns_has_its_rows() {
    let (_directory, client) = client().await;
    let none = select(sent(&[7, 8]), Vec::new());
    assert_eq!(shown_by(&client, none.clone()).await, "++\n||\n++\n||\n||\n++\n");
    assert!(Box::pin(columns(&client, Some(root(none.clone())))).await.unwrap().fields().is_empty());
    let found = shown_by(&client, select(none, vec![text("*"), text("3 AS c")])).await;
    assert!(found.contains("\n|c|\n") && found.contains("\n|3|\n|3|\n"), "{found}");
}

/// `df.selectExpr("id * 2", "abs(id)", "id AS b")` and `df.select(hash("*"))`
#[tokio::test(flavor = "multi_thread")]
async fn texts_of_sql_and_stars_are_named_as_in_spark() {
    let (_directory, client) = client().await;
    let found = shown_by(&client, select(sent(&[-2]), vec![text("id * 2"), text("abs(id)"), text("id AS b")])).await;
    assert!(found.contains("|(id*2)|abs(id)|b|") && found.contains("|-4|2|-2|"), "{found}");
    let all = expression(ExprType::UnresolvedStar(UnresolvedStar::default()));
    let found =
        shown_by(&client, select(query("SELECT 'ABC' AS a, 'DEF' AS b"), vec![called("hash", vec![all])])).await;
    assert!(found.contains("|hash(a,b)|") && found.contains("|599895104|"), "{found}");
}

/// `df.select(df.colRegex(…))`
#[tokio::test(flavor = "multi_thread")]
async fn a_pattern_chooses_columns() {
    let (_directory, client) = client().await;
    for (pattern, expected) in [("`A.`", "\n|a1|a2|\n"), ("`(a1)?+.+`", "\n|a2|b|\n"), ("b", "\n|b|\n")] {
        let asked = UnresolvedRegex { col_name: pattern.to_owned(), plan_id: None };
        let input = query("SELECT 1 AS a1, 2 AS a2, 3 AS b");
        let found = shown_by(&client, select(input, vec![expression(ExprType::UnresolvedRegex(asked))])).await;
        assert!(found.contains(expected), "{found}");
    }
}

/// `df.lateralJoin(spark.tvf.explode(col("items").outer()))`, as a left join, and with `.select(col("col") + 1)`
#[tokio::test(flavor = "multi_thread")]
async fn a_lateral_join_with_explode_has_a_row_for_each_item() {
    let (_directory, client) = client().await;
    let (function_name, arguments) = ("explode".to_owned(), vec![column("items")]);
    let function = UnresolvedTableValuedFunction { function_name, arguments };
    let items = relation(RelType::UnresolvedTableValuedFunction(function));
    let more = select(items.clone(), vec![called("+", vec![column("col"), value(LiteralType::Integer(1))])]);
    for (right, kind, expected, rows) in [
        (items.clone(), JoinType::Inner, "|1|[7,8]|8|", 2),
        (items, JoinType::LeftOuter, "|2|NULL|NULL|", 3),
        (more, JoinType::Inner, "|1|[7,8]|9|", 2),
    ] {
        let left = Some(query("SELECT * FROM VALUES (1, array(7, 8)), (2, NULL) AS t(id, items)"));
        let join = LateralJoin { left, right: Some(right), join_condition: None, join_type: kind.into() };
        let found = shown_by(&client, relation(RelType::LateralJoin(join))).await;
        // Three lines and the names stand around the rows.
        assert!(found.contains(expected) && found.lines().count() == rows + 4, "{found}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_deepest_expression_is_read_and_a_deeper_one_is_refused() {
    let (_directory, client) = client().await;
    for (levels, expected) in [(2_000, None), (2_001, Some("spark-unsupported"))] {
        let sum = (1..levels).fold(column("id"), |sum, _| called("+", vec![sum, column("id")]));
        let outcome = Box::pin(plan::query_of(&client, Some(&root(select(sent(&[1]), vec![sum]))))).await;
        assert_eq!(outcome.err().map(|fault| fault.code).as_deref(), expected);
    }
}
