//! The one navigation of masters and gateways. Pure.

use crate::pages::html::{Html, element, text, void};
use crate::pages::link::{gateway, route};

/// Each main page with those beside it.
const GROUPS: [&[Place]; 6] = [
    &[Place::Overview],
    &[Place::Jobs, Place::Schedules],
    &[Place::History],
    &[Place::Tables, Place::Lineage, Place::Branches],
    &[Place::Sql, Place::Queries],
    &[Place::Cluster, Place::Environment],
];

/// A page of the navigation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    Overview,
    Jobs,
    Schedules,
    History,
    Tables,
    Lineage,
    Branches,
    Sql,
    Queries,
    Cluster,
    Environment,
    /// In no group.
    Search,
}

/// Whose address the visitor has opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Site {
    /// That of a master, which has all pages.
    Master,
    /// That of a gateway, which has tables and SQL.
    Gateway,
}

impl Place {
    pub(crate) const fn label_and_path(self) -> (&'static str, &'static str) {
        match self {
            Self::Overview => ("Overview", route::OVERVIEW),
            Self::Jobs => ("Jobs", route::JOBS),
            Self::Schedules => ("Schedules", route::SCHEDULES),
            Self::History => ("Runs", route::HISTORY),
            Self::Tables => ("Tables", route::TABLES),
            Self::Lineage => ("Lineage", route::LINEAGE),
            Self::Branches => ("Branches", gateway::BRANCHES),
            Self::Sql => ("SQL", gateway::EDITOR),
            Self::Queries => ("Queries", gateway::QUERIES),
            Self::Cluster => ("Cluster", route::CLUSTER),
            Self::Environment => ("Environment", route::ENVIRONMENT),
            Self::Search => ("Search", route::SEARCH),
        }
    }

    fn link(self, current: Option<&str>) -> Html {
        let (label, path) = self.label_and_path();
        let attributes = [("href", path)].into_iter().chain(current.map(|current| ("aria-current", current)));
        element("a", &attributes.collect::<Vec<_>>(), &[text(label)])
    }
}

impl Site {
    /// The main pages and the field of the search. `is_itself`: the visitor is at `place`, and not below it.
    pub(crate) fn navigation(self, place: Place, is_itself: bool) -> Html {
        let mut list = Html::default();
        for group in GROUPS {
            let Some(main) = group.first().filter(|main| self.has(**main)) else { continue };
            let current = if is_itself && *main == place { "page" } else { "true" };
            list.push(&element("li", &[], &[main.link(group.contains(&place).then_some(current))]));
        }
        let label = match self {
            Self::Master => "Find jobs, runs, tables, columns",
            Self::Gateway => "Find tables and columns",
        };
        let field =
            void("input", &[("type", "search"), ("name", "text"), ("placeholder", label), ("aria-label", label)]);
        let pages = element("nav", &[("class", "pages"), ("aria-label", "Pages")], &[element("ul", &[], &[list])]);
        [pages, element("form", &[("class", "find"), ("action", route::SEARCH)], &[field])].into_iter().collect()
    }

    /// Links to the pages beside this one; nothing where it is alone.
    pub(crate) fn tabs(self, place: Place) -> Html {
        let group = GROUPS.into_iter().find(|group| group.contains(&place)).unwrap_or_default();
        let shown = group.iter().filter(|other| self.has(**other));
        let links: Vec<Html> = shown.map(|other| other.link((*other == place).then_some("page"))).collect();
        if links.len() < 2 {
            return Html::default();
        }
        element("nav", &[("class", "within"), ("aria-label", "Related pages")], &links)
    }

    fn has(self, place: Place) -> bool {
        self == Self::Master || matches!(place, Place::Tables | Place::Branches | Place::Sql | Place::Queries)
    }
}
