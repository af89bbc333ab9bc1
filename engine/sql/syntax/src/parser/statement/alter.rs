//! ALTER TABLE. Pure.

use super::Parser;
use super::columns::NO_KEYS;
use crate::error::Result;
use crate::{
    AlterAction, AlterTable, Alteration, ColumnDefinition, ColumnPosition, Expression, Maintenance, StatementKind, Tree,
};

const USAGE: &str = "ALTER TABLE takes RENAME TO, OWNER TO, CLUSTER BY, SET or UNSET TBLPROPERTIES, ADD or DROP CONSTRAINT, and \
    ADD, ALTER, RENAME or DROP COLUMN";
const COLUMN_USAGE: &str =
    "ALTER COLUMN takes COMMENT, TYPE, SET or DROP NOT NULL, SET or DROP DEFAULT, FIRST and AFTER";
const FEATURE_USAGE: &str = "DROP FEATURE takes the name of a feature, and no TRUNCATE HISTORY";
/// Of PostgreSQL's actions on columns.
const VERBS: [&str; 3] = ["ADD", "ALTER", "DROP"];
/// What follows such a verb in other actions, and in Spark's lists of columns.
const OTHER_OBJECTS: [&str; 10] = [
    "(",
    "CHECK",
    "COLUMN (",
    "COLUMNS",
    "CONSTRAINT",
    "EXCLUDE USING",
    "FOREIGN KEY",
    "PARTITION",
    "PRIMARY KEY",
    "UNIQUE",
];

impl Parser<'_> {
    /// What follows ALTER TABLE.
    pub(super) fn alter_table(&mut self) -> Result<StatementKind> {
        let is_view = self.tokens[..self.next].last().is_some_and(|keyword| keyword.is("VIEW"));
        let if_exists = self.accept("IF EXISTS");
        self.accept("ONLY");
        let name = self.table_name()?;
        let action = if self.accept_any(&["RENAME TO", "RENAME AS"]) {
            AlterAction::Rename(self.table_name()?)
        } else if self.accept("RECOVER PARTITIONS") {
            return Ok(StatementKind::Maintenance(name, Maintenance::RepairPartitions(crate::PartitionRepair::Add)));
        } else if self.accept("OWNER TO") {
            AlterAction::Owner(self.role_name()?)
        } else if self.is_spark() && !if_exists && self.accept("DROP FEATURE") {
            AlterAction::DropFeature(self.with_usage(FEATURE_USAGE, Self::token_value)?)
        } else if let Some(rule) = self.rule_action()? {
            AlterAction::Rule(rule)
        } else if self.is_postgres() && self.is_at_any(&VERBS) && !self.is_at_other_action() {
            AlterAction::Metadata(self.column_actions()?)
        } else {
            AlterAction::Metadata(self.alteration()?)
        };
        Ok(StatementKind::AlterTable(Box::new(AlterTable { is_view, name, if_exists, action })))
    }

    fn alteration(&mut self) -> Result<Alteration> {
        Ok(if self.is_postgres() && self.is_at_any(&["ADD PRIMARY KEY", "ADD UNIQUE"]) {
            return Err(self.refusal(NO_KEYS));
        } else if self.accept("ADD PARTITION FIELD") {
            Alteration::Partitioning(None, Some(self.partition_transform()?))
        } else if self.accept("DROP PARTITION FIELD") {
            Alteration::Partitioning(Some(self.partition_transform()?), None)
        } else if self.is_spark() && self.is_at_any(&["DROP PARTITION (", "DROP IF EXISTS PARTITION ("]) {
            self.expect("DROP")?;
            let if_exists = self.accept("IF EXISTS");
            let partitions = self.list(|parser| {
                parser.expect("PARTITION")?;
                parser.tuple(Self::partition_value)
            })?;
            self.accept("PURGE");
            Alteration::DropPartitions { partitions, if_exists }
        } else if self.accept("REPLACE PARTITION FIELD") {
            let dropped = self.partition_transform()?;
            self.expect("WITH")?;
            Alteration::Partitioning(Some(dropped), Some(self.partition_transform()?))
        } else if self.is_at_any(&[
            "ADD PARTITION",
            "ADD IF NOT",
            "ADD PRIMARY KEY",
            "ADD FOREIGN KEY",
            "ADD UNIQUE",
            "ADD CHECK",
        ]) {
            return Err(self.refusal(format!("{USAGE}; found ADD {}", self.ahead(1).text)));
        } else if self.accept("SET TBLPROPERTIES") {
            Alteration::SetProperties(self.properties()?)
        } else if self.accept("UNSET TBLPROPERTIES") {
            self.accept("IF EXISTS");
            Alteration::UnsetProperties(self.items(Self::property_word)?)
        } else if self.accept("SET LOCATION") {
            return Err(
                self.refusal("SET LOCATION is not supported: write DROP TABLE, and then CREATE TABLE … LOCATION '…'")
            );
        } else if self.accept("CLUSTER BY") {
            Alteration::ClusterBy(self.cluster_columns()?)
        } else if let Some((name, condition)) = self.clause("ADD CONSTRAINT", Self::named_check)? {
            Alteration::AddConstraint { name, condition }
        } else if self.accept("DROP CONSTRAINT") {
            Alteration::DropConstraint { if_exists: self.accept("IF EXISTS"), name: self.identifier()?.to_lowercase() }
        } else if self.accept_any(&["ADD COLUMNS", "ADD COLUMN", "ADD"]) {
            Alteration::AddColumns(self.items(Self::added_column)?)
        } else if self.accept_any(&["DROP COLUMNS", "DROP COLUMN"]) {
            Alteration::DropColumns { if_exists: self.accept("IF EXISTS"), columns: self.items(Self::name)? }
        } else if self.accept("RENAME COLUMN") || (self.is_postgres() && self.accept("RENAME")) {
            let column = self.name()?;
            self.expect("TO")?;
            Alteration::RenameColumn { column, to: self.identifier()? }
        } else if self.accept_any(&["ALTER", "CHANGE"]) {
            self.accept("COLUMN");
            combine(self.items(Self::altered_column)?)
        } else {
            return Err(self.refuse_next(USAGE));
        })
    }

    /// PostgreSQL's actions, with commas between them. One without a verb has that of the one before.
    fn column_actions(&mut self) -> Result<Alteration> {
        let mut verb = "";
        let mut parts = self.list(|parser| {
            if parser.is_at_other_action() {
                return Err(
                    parser.refuse_next("only actions on columns share an ALTER TABLE: write a statement for this one")
                );
            }
            verb = VERBS.into_iter().find(|verb| parser.accept(verb)).unwrap_or(verb);
            parser.accept("COLUMN");
            Ok(match verb {
                "ADD" if parser.accept("IF NOT EXISTS") => {
                    Alteration::AddMissingColumn(Box::new(parser.added_column()?))
                }
                "ADD" => Alteration::AddColumns(vec![parser.added_column()?]),
                "DROP" => {
                    let dropped = Alteration::DropColumns {
                        if_exists: parser.accept("IF EXISTS"),
                        columns: vec![parser.name()?],
                    };
                    // Views find columns by name when they are read, so CASCADE drops none.
                    parser.cascades();
                    dropped
                }
                _ => parser.altered_column()?,
            })
        })?;
        if parts.iter().all(|part| matches!(part, Alteration::AddColumns(_))) {
            return Ok(Alteration::AddColumns(parts.iter().flat_map(Alteration::typed_columns).collect()));
        }
        // As in PostgreSQL, columns are dropped first, so that a new one can have the name of a dropped one.
        parts.sort_by_key(|part| !matches!(part, Alteration::DropColumns { .. }));
        Ok(combine(parts))
    }

    fn is_at_other_action(&self) -> bool {
        VERBS.iter().any(|verb| OTHER_OBJECTS.iter().any(|words| self.is_at(&format!("{verb} {words}"))))
    }

    fn added_column(&mut self) -> Result<ColumnDefinition> {
        // PostgreSQL repeats these words for each column.
        self.accept_any(&["ADD COLUMN", "ADD"]);
        if self.is_at("IF NOT EXISTS") {
            return Err(self.refusal("ADD COLUMN takes no IF NOT EXISTS: look at the columns of the table first"));
        }
        let mut parent = self.name()?;
        let column = self.column_definition(parent.pop().unwrap_or_default())?;
        if constrains_values(&column) {
            return Err(self
                .refusal("rows that are there have NULL in a new column: leave out NOT NULL, DEFAULT and GENERATED"));
        }
        if column.annotations.is_some() {
            return Err(self.refusal("only CREATE TABLE takes METADATA: leave it out"));
        }
        Ok(ColumnDefinition { parent, position: self.column_position()?, ..column })
    }

    fn altered_column(&mut self) -> Result<Alteration> {
        let column = self.name()?;
        Ok(if self.accept("COMMENT") {
            Alteration::CommentOnColumn { column, comment: Some(self.string()?) }
        } else if self.accept("SET NOT NULL") {
            Alteration::SetNotNull(column)
        } else if self.accept("DROP NOT NULL") {
            Alteration::DropNotNull(column)
        } else if self.is_at("SET DEFAULT") {
            self.advance();
            let value = if self.accept_null_default()? { None } else { self.clause("DEFAULT", Self::default_value)? };
            Alteration::SetDefault { column, value }
        } else if self.accept("DROP DEFAULT") {
            Alteration::SetDefault { column, value: None }
        } else if let Some(position) = self.column_position()? {
            Alteration::MoveColumn { column, position }
        } else if self.is_at("SET DATA") || !(self.is_at_statement_end() || self.is_at_any(&["SET", "DROP"])) {
            Alteration::ChangeColumn(Box::new(self.changed_column(column)?))
        } else {
            return Err(self.refuse_next(COLUMN_USAGE));
        })
    }

    /// `TYPE INT`, or Hive's `name INT COMMENT '…' AFTER other`.
    fn changed_column(&mut self, mut parent: Vec<String>) -> Result<ColumnDefinition> {
        let name = parent.pop().unwrap_or_default();
        if !self.accept_any(&["TYPE", "SET DATA TYPE"]) && !self.identifier()?.eq_ignore_ascii_case(&name) {
            return Err(self.refusal(format!("{COLUMN_USAGE}; RENAME COLUMN gives a column another name")));
        }
        let mut column = ColumnDefinition { parent, ..self.column_definition(name)? };
        if constrains_values(&column) || column.annotations.is_some() {
            return Err(self.refusal(COLUMN_USAGE));
        }
        column.position = self.column_position()?;
        if self.is_postgres()
            && let Some(written) = self.clause("USING", Self::expression)?
        {
            let mut tree = Tree::default();
            let root = tree.graft_expr(&self.tree, written);
            column.conversion = Some(Expression { tree, root });
        }
        Ok(column)
    }

    fn column_position(&mut self) -> Result<Option<ColumnPosition>> {
        if self.accept("FIRST") {
            return Ok(Some(ColumnPosition::First));
        }
        Ok(self.clause("AFTER", Self::identifier)?.map(ColumnPosition::After))
    }
}

fn combine(parts: Vec<Alteration>) -> Alteration {
    <[Alteration; 1]>::try_from(parts).map_or_else(Alteration::Columns, |[only]| only)
}

const fn constrains_values(column: &ColumnDefinition) -> bool {
    column.is_required || column.default.is_some() || column.generated.is_some() || column.identity.is_some()
}
