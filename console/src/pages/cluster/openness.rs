//! Whether everybody may call, and who does so without a token. Pure.

use lake_proto::quantity::counted;

use super::{Cluster, OpenCaller};
use crate::pages::html::{Html, ago, element, section, text};

/// Hosts that are listed.
const MOST_CALLERS: usize = 20;

impl Cluster<'_> {
    /// Nothing where calls need a token.
    pub(super) fn openness(&self) -> Html {
        let Some(callers) = self.open_callers else { return Html::default() };
        let said = "The masters take calls without a token, so everybody who reaches the gRPC port can run jobs. Start them \
                    with --security required to refuse such calls.";
        let mut body = vec![element("p", &[], &[text(said)])];
        let rows: Html = callers.iter().take(MOST_CALLERS).map(|caller| self.open_caller(caller)).collect();
        body.push(match callers.is_empty() {
            true => element("p", &[("class", "empty")], &[text("No such call came since this master started.")]),
            false => element("ul", &[], &[rows]),
        });
        section("protection", "Calls without a token", counted(callers.len(), "host"), &body)
    }

    fn open_caller(&self, caller: &OpenCaller) -> Html {
        let said = format!("{}: {}, the last one ", caller.address, counted(caller.calls, "call"));
        element("li", &[], &[text(said), text(ago(caller.last_ms, self.now_ms))])
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::findings::Health;

    fn shown(open_callers: Option<&[OpenCaller]>) -> String {
        let (health, in_states) = (Health::default(), BTreeMap::new());
        let cluster = Cluster {
            health: &health,
            alerts: &[],
            masters: &[],
            term: 1,
            workers: &[],
            in_states: &in_states,
            active: &[],
            completed: &[],
            running_queries: 0,
            samples: &[],
            open_callers,
            now_ms: 9_000,
        };
        cluster.openness().into_string()
    }

    #[test]
    fn hosts_that_call_without_a_token_are_named_only_where_that_is_possible() {
        let caller = OpenCaller { address: "10.0.0.4".to_owned(), calls: 7, last_ms: 5_000 };
        assert!(shown(Some(&[caller])).contains("10.0.0.4: 7 calls, the last one 4.0 s ago"));
        assert!(shown(Some(&[])).contains("No such call came"));
        assert_eq!(shown(None), "");
    }
}
