//! Files that the pages of masters and gateways refer to: those of all our daemons, drawings, and the editor. Pure.

use lake_assets::Asset;

const OWN: [Asset; 11] = [
    style("/drawing.css", include_str!("assets/drawing.css")),
    script("/follow.js", include_str!("assets/follow.js")),
    script("/sign-in.js", include_str!("assets/sign-in.js")),
    style("/editor.css", include_str!("assets/editor/editor.css")),
    script("/editor.js", include_str!("assets/editor/editor.js")),
    script("/editor-catalog.js", include_str!("assets/editor/editor-catalog.js")),
    script("/editor-chart.js", include_str!("assets/editor/editor-chart.js")),
    script("/editor-dom.js", include_str!("assets/editor/editor-dom.js")),
    script("/editor-field.js", include_str!("assets/editor/editor-field.js")),
    script("/editor-grid.js", include_str!("assets/editor/editor-grid.js")),
    script("/editor-library.js", include_str!("assets/editor/editor-library.js")),
];

/// Every file that the pages refer to.
pub fn assets() -> impl Iterator<Item = Asset> {
    lake_assets::ASSETS.into_iter().chain(OWN)
}

const fn style(path: &'static str, content: &'static str) -> Asset {
    Asset { path, content_type: "text/css; charset=utf-8", content }
}

const fn script(path: &'static str, content: &'static str) -> Asset {
    Asset { path, content_type: "text/javascript; charset=utf-8", content }
}
