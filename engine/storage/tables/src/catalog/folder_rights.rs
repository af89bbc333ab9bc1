//! The grants of a warehouse as rights to its folders, for runs, which open files and not names. Pure.
//!
//! Files have all rows and values. So a folder is open only to a user for whom [`super::Grants::allows`] holds.

use std::collections::{BTreeMap, BTreeSet};

use lake_job::TableName;
use lake_proto::places;
use lake_proto::store_url;
use object_store::path::Path;
use url::Url;

use super::grants::{Right, Scope, User};
use super::objects::{Objects, Place, folder_path};
use super::tables::UNNAMED;

/// Members open all files: a gateway applies the grants of its own users before it sends a query to the cluster.
const GATEWAY_ROLE: &str = "lake_gateway";
/// A step may replace any row.
const TO_WRITE: [Right; 4] = [Right::Select, Right::Insert, Right::Update, Right::Delete];
/// Runs read the catalogue, and leave marks of exports. One that could write a branch could give itself rights there.
const OWN_FOLDERS: [(&str, Option<places::Right>); 6] = [
    (".lake", None),
    (".lake/branches", Some(places::Right::Read)),
    (".lake/catalog", Some(places::Right::Read)),
    (".lake/claims", Some(places::Right::Read)),
    (".lake/dropped", Some(places::Right::Read)),
    (".lake/exports", Some(places::Right::Write)),
];

type FolderRights = BTreeMap<String, Option<places::Right>>;

impl Objects {
    /// What the runs of a user may do in the warehouse at `root`, by URL; `None` closes a folder, and the innermost decides.
    pub fn folder_rights(&self, root: &Url, user: &User) -> FolderRights {
        let grants = &self.grants;
        if *user == User::Administrator || grants.roles(user).contains(GATEWAY_ROLE) {
            return FolderRights::new();
        }
        let right = |scope: Scope| match TO_WRITE.map(|right| grants.allows(user, right, &scope)) {
            [true, true, true, true] => Some(places::Right::Write),
            [true, ..] => Some(places::Right::Read),
            _ => None,
        };
        let root = folder(root);
        let below = |path: &str| format!("{root}/{path}");
        let mut rights = FolderRights::from([(root.clone(), right(Scope::Warehouse))]);
        let names: BTreeSet<TableName> = grants.exceptions().chain(self.places.keys().cloned()).collect();
        let granted = grants.rights.keys().filter_map(|(scope, _)| match scope {
            Scope::Schema(name) => Some(name),
            _ => None,
        });
        for schema in granted.chain(names.iter().map(|name| &name.schema)).filter(|schema| !schema.is_empty()) {
            rights.insert(below(schema), right(Scope::Schema(schema.clone())));
        }
        let mut tables = FolderRights::new();
        for name in names.iter().filter(|name| !self.views.contains_key(*name)) {
            let url = match self.places.get(name) {
                None => Some(below(&folder_path(name))),
                Some(Place::At(path)) => Some(below(path)),
                Some(Place::Located { url, .. }) => Url::parse(url).ok().map(|url| folder(&url)),
                Some(Place::Gone) => None,
            };
            let mut own = right(Scope::Table(name.clone()));
            // Of two names of one folder the stricter one decides. The other one may be that of a schema.
            if name.schema.is_empty() && self.schemas.contains_key(&name.table) && !self.places.contains_key(name) {
                own = own.min(right(Scope::Schema(name.table.clone())));
            }
            if let Some(url) = url {
                tables.entry(url).and_modify(|known| *known = own.min(*known)).or_insert(own);
            }
        }
        if !grants.is_open() {
            // The rules of a dropped table are gone, and its files are not.
            let hidden = names.iter().map(|name| folder_path(&TableName { table: UNNAMED.to_owned(), ..name.clone() }));
            rights.extend(hidden.chain(self.dropped.keys().cloned()).map(|path| (below(&path), None)));
        }
        rights.extend(tables);
        rights.extend(OWN_FOLDERS.map(|(path, right)| (below(path), right)));
        rights
    }
}

/// As stores write the URLs of their files: without escapes.
pub(super) fn folder(url: &Url) -> String {
    let path = Path::from_url_path(url.path()).map_or_else(|_| url.path().trim_matches('/').to_owned(), String::from);
    format!("{}/{path}", store_url::root(url.as_str())).trim_end_matches('/').to_owned()
}

#[cfg(test)]
mod tests {
    use lake_proto::places::Places;

    use super::*;
    use crate::catalog::{CreateMode, Edit, Grant, RuleEdit, named};

    fn grant(rights: &[Right], scope: Scope) -> Edit {
        let (rights, grantees) = (rights.iter().copied().collect(), vec![Some("ann".to_owned())]);
        Edit::Grant(Grant { rights, columns: BTreeSet::new(), scopes: vec![scope], grantees, is_revoked: false })
    }

    #[test]
    fn a_folder_is_open_only_where_all_of_its_table_is() {
        let closed = |table: &str| Edit::Rule { table: named(table), edit: RuleEdit::RowSecurity(true) };
        let edits = [
            grant(&[Right::Select], Scope::Warehouse),
            grant(&Right::ALL, Scope::Schema("gold".to_owned())),
            closed("gold.pay"),
            closed("gold.old"),
            Edit::RenameTable { from: named("gold.old"), to: named("gold.new"), path: "gold/old".to_owned() },
            Edit::DropTable { name: named("gold.gone"), path: "gold/gone".to_owned(), at_ms: 1 },
            closed("top"),
            Edit::CreateSchema { name: "top".to_owned(), mode: CreateMode::Create },
            closed("hr.mine"),
            Edit::Own { name: named("hr.mine"), owner: User::Named("ann".to_owned()) },
        ];
        let (objects, root) =
            (Objects::default().after_all(&edits).unwrap(), Url::parse("file://host/a%20b/").unwrap());
        let rights = objects.folder_rights(&root, &User::Named("ann".to_owned()));
        let places = Places::default().with_warehouse("ann".to_owned(), rights);
        for (path, expected) in [
            ("silver/t", [true, false]),
            ("gold/t", [true, true]),
            ("hr/mine", [true, true]),
            (".lake/catalog", [true, false]),
            ("gold/pay", [false, false]),
            ("gold/pay_quarantine", [false, false]),
            ("gold/old", [false, false]),
            ("gold/gone", [false, false]),
            ("top", [false, false]),
            (".lake/audit", [false, false]),
        ] {
            let may = |right| places.check(&format!("file:///a b/{path}/file"), right).is_ok();
            assert_eq!([places::Right::Read, places::Right::Write].map(may), expected, "{path}");
        }
        assert!(objects.folder_rights(&root, &User::Administrator).is_empty());
    }
}
