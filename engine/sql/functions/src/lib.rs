//! Spark SQL's functions with Spark 4's meaning, for jobs with `[job] version = 2`. Pure.
//!
//! Where DataFusion's own function gives what Spark gives, a session has that. The others are here: computed by us
//! ([`function`]), or taken from `datafusion-spark` with Spark's arguments ([`renamed`]). All of them have names in plans
//! that nothing else has, so that a worker runs jobs of both versions.
//!
//! Never here: what a parser decides, such as operators, casts and names without parentheses.

use std::sync::Arc;

use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::functions_nested::array_any_match::array_any_match_higher_order_function;
use datafusion::functions_nested::array_filter::array_filter_higher_order_function;
use datafusion::functions_nested::array_transform::array_transform_higher_order_function;
use datafusion::logical_expr::{AggregateUDF, HigherOrderUDF, ScalarUDF, WindowUDF};
use lake_engine_base::distinct_strings::per_distinct_string;
use lake_engine_base::large_values;

mod aggregates;
mod arguments;
mod array_parts;
mod array_sets;
mod arrays;
mod base32;
mod bytes;
mod call;
mod charsets;
mod ciphers;
mod collations;
mod column_patterns;
mod comparison_keys;
mod conditions;
mod converted;
mod csv;
mod dates;
mod day_times;
mod ddl;
mod decimal_floats;
mod decimal_format;
mod exponentials;
mod formats;
mod function;
mod hashes;
pub mod interval_units;
mod intervals;
mod items;
mod java_random;
mod java_regex;
mod json;
mod lambdas;
mod last;
pub mod legacy;
mod legacy_casts;
mod made;
mod maps;
mod nested_texts;
mod number_format;
mod numbers;
mod padding;
mod parts;
mod pattern;
mod patterns;
mod poisson;
mod printed;
mod ranges;
pub mod records;
mod regexes;
mod renamed;
mod rounding;
mod seeded;
mod sequence;
mod shapes;
mod shared_calls;
mod shown_intervals;
mod shuffle;
mod similarity;
mod sketches;
pub mod string_casts;
mod structs;
#[cfg(test)]
mod tests;
mod texts;
mod ticks;
mod time_windows;
mod times;
mod trying;
mod units;
mod urls;
mod user_types;
mod variant;
mod vectors;
mod windows;
mod written;
mod xml;
mod xor_shift;
mod xpath;
mod zone_names;
mod zoned_steps;

pub use self::aggregates::{checked_sum, is_wide_decimal, replace_statistic, rounded_average, try_average, try_sum};
pub use self::arrays::sides as map_sides;
pub use self::collations::Collation;
pub use self::column_patterns::ColumnPattern;
pub use self::conditions::common_type;
pub use self::converted::{convert_constant, is_converted, with_field_names};
pub use self::ddl::{arrow_type, read as read_type, write as write_type};
pub use self::formats::options_with_policy;
pub use self::json::write::json_lines;
pub use self::lambdas::with_map_sides;
pub use self::padding::fit_blanks;
pub use self::pattern::legacy::TimeParserPolicy;
pub use self::patterns::check_pattern;
pub use self::seeded::BY_SEED;
pub use self::shapes::{has_shape, shape_type_name};
pub use self::shared_calls::SharedCalls;
pub use self::shown_intervals::{show_intervals, with_calendar_intervals};
pub use self::time_windows::micros as length_of_time;
pub use self::time_windows::sliding_windows;
pub use self::times::{DEFAULT_PATTERN, timestamp, wall_clock};
pub use self::user_types::{has_user_type, unwrap_user_type};
pub use self::variant::variant_type;
pub use self::written::{has_zone_without_seconds, is_time};
pub use self::xml::{XmlInference, is_xml_name, write_xml_rows, xml_rows};
pub use self::xor_shift::XorShift;

/// What a session of version 2 has besides DataFusion's functions, and instead of those with the same name or alias.
pub struct Functions {
    pub scalar: Vec<Arc<ScalarUDF>>,
    /// Those that take lambda functions.
    pub higher_order: Vec<Arc<HigherOrderUDF>>,
    pub aggregate: Vec<Arc<AggregateUDF>>,
    pub window: Vec<Arc<WindowUDF>>,
}

impl Functions {
    /// Puts them into a session that has DataFusion's already.
    pub fn add_to(self, session: &mut SessionStateBuilder) {
        session.scalar_functions().get_or_insert_default().extend(self.scalar);
        session.higher_order_functions().get_or_insert_default().extend(self.higher_order);
        session.aggregate_functions().get_or_insert_default().extend(self.aggregate);
        session.window_functions().get_or_insert_default().extend(self.window);
    }
}

pub fn all() -> Functions {
    let scalar = [
        parts::all(),
        dates::all(),
        times::all(),
        made::all(),
        day_times::all(),
        units::all(),
        urls::all(),
        zoned_steps::all(),
        time_windows::all(),
        texts::all(),
        padding::all(),
        printed::all(),
        converted::all(),
        intervals::all(),
        comparison_keys::all(),
        bytes::all(),
        charsets::all(),
        collations::all(),
        ticks::all(),
        base32::all(),
        ciphers::all(),
        similarity::all(),
        regexes::all(),
        conditions::all(),
        numbers::all(),
        number_format::all(),
        rounding::all(),
        trying::all(),
        hashes::all(),
        sketches::all(),
        arrays::all(),
        array_parts::all(),
        array_sets::all(),
        shapes::all(),
        shuffle::all(),
        seeded::all(),
        sequence::all(),
        maps::all(),
        structs::all(),
        json::all(),
        csv::all(),
        xpath::all(),
        xml::all(),
        vec![options_with_policy()],
        variant::all(),
        vectors::all(),
    ];
    Functions {
        scalar: scalar.into_iter().flatten().map(large_values::reserving).map(per_distinct_string).collect(),
        higher_order: higher_order(),
        aggregate: aggregates::all(),
        window: windows::all().into_iter().chain(seeded::windows()).collect(),
    }
}

/// DataFusion's, which plans know by its names, with those of Spark, and ours.
fn higher_order() -> Vec<Arc<HigherOrderUDF>> {
    let mut functions = vec![
        Arc::new(array_transform_higher_order_function().as_ref().clone().with_aliases(["transform"])),
        Arc::new(array_filter_higher_order_function().as_ref().clone().with_aliases(["filter"])),
        Arc::new(array_any_match_higher_order_function().as_ref().clone().with_aliases(["exists"])),
    ];
    functions.extend(lambdas::all());
    functions
}
