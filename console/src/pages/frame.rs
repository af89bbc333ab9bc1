//! What every page has around it: head, navigation, the way back. Pure.

use lake_assets::{HEAD, MARK, SILENT};

use crate::pages::asked::Bad;
use crate::pages::html::{Html, element, link, text};
use crate::pages::link::route;
pub(crate) use crate::pages::navigation::Place;
use crate::pages::navigation::Site;
use crate::pages::page_header::PageHeader;

const DRAWINGS: &str = "<link rel=\"stylesheet\" href=\"/drawing.css\">";
const FOLLOW: &str = "<script src=\"/follow.js\" defer></script>";

/// How a page stays fresh.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Freshness {
    /// It is fetched again when something has changed.
    Live,
    /// It shows a log, to which the script appends.
    Log,
    /// It never changes by itself.
    Still,
}

/// One page of a master, without what is around it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    pub(crate) title: String,
    pub(crate) place: Place,
    /// Pages above this one, by label and link, the outermost first.
    pub(crate) above: Vec<(String, String)>,
    pub(crate) body: Html,
    pub(crate) freshness: Freshness,
}

impl Page {
    /// A page that is among those of the navigation.
    pub(crate) const fn top(title: String, place: Place, body: Html) -> Self {
        Self { title, place, above: Vec::new(), body, freshness: Freshness::Live }
    }

    /// A page below one of them.
    pub(crate) fn below(place: Place, title: &str, freshness: Freshness, body: impl IntoIterator<Item = Html>) -> Self {
        let (label, href) = place.label_and_path();
        let above = vec![(label.to_owned(), href.to_owned())];
        Self { title: title.to_owned(), place, above, body: body.into_iter().collect(), freshness }
    }

    /// The whole document.
    pub fn document(&self, page_header: &PageHeader) -> String {
        let script = if self.freshness == Freshness::Log { Html::raw(FOLLOW) } else { Html::default() };
        let live = match self.freshness {
            Freshness::Live => route::EVENTS.trim_start_matches('/'),
            Freshness::Log | Freshness::Still => "off",
        };
        let is_itself = self.above.is_empty();
        let around = if is_itself { Site::Master.tabs(self.place) } else { self.way_back() };
        let content = [page_header.notice(), around, self.body.clone()];
        let header = [Site::Master.navigation(self.place, is_itself), page_header.line()];
        document(&self.title, &script, &header, live, &content)
    }

    fn way_back(&self) -> Html {
        let mut list: Html = self.above.iter().map(|(label, href)| element("li", &[], &[link(href, label)])).collect();
        list.push(&element("li", &[("aria-current", "page")], &[text(&self.title)]));
        element("nav", &[("class", "crumbs"), ("aria-label", "Breadcrumbs")], &[element("ol", &[], &[list])])
    }
}

/// A whole document. `script` is what it needs besides that of all pages, `header` stands beside the name, and `live` says how the
/// page stays fresh.
pub(crate) fn document(title: &str, script: &Html, header: &[Html], live: &str, content: &[Html]) -> String {
    let mut markup = Html::raw(HEAD);
    markup.push(&Html::raw(DRAWINGS));
    markup.push(script);
    markup.push(&element("title", &[], &[text(format!("{title} · lake"))]));
    markup.push(&Html::raw("</head><body>"));
    markup.push(&Html::raw("<a class=\"skip\" href=\"#main\">Skip to the content</a>"));
    let name = element("a", &[("class", "brand"), ("href", route::OVERVIEW)], &[Html::raw(MARK), text("lake")]);
    let header: Html = std::iter::once(name).chain(header.iter().cloned()).collect();
    markup.push(&element("header", &[], &[header]));
    markup.push(&Html::raw(SILENT));
    markup.push(&element("main", &[("id", "main"), ("data-live", live)], content));
    markup.push(&Html::raw("</body></html>"));
    markup.into_string()
}

/// The answer to a path that is none of ours, or an id that nobody knows.
pub fn missing(message: &str) -> Page {
    trouble("Not found", message)
}

/// The answer to a request that cannot be read.
pub fn bad(why: &Bad) -> Page {
    trouble("Bad request", &format!("{}.", why.0))
}

/// The answer to a form whose request is refused.
pub fn refused(message: &str) -> Page {
    trouble("Refused", message)
}

/// The answer to a page of the gateway, where the master has none or cannot reach it.
pub fn without_gateway(message: &str) -> Page {
    trouble("No gateway", message)
}

fn trouble(title: &str, message: &str) -> Page {
    let back = element("p", &[], &[link(route::OVERVIEW, "Go to the overview")]);
    let said = element("section", &[], &[element("p", &[], &[text(message)]), back]);
    Page::below(Place::Overview, title, Freshness::Still, [element("h1", &[], &[text(title)]), said])
}
