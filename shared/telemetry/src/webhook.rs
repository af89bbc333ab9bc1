//! Messages for people, to the webhook of a chat or as mail. Edge.

use std::time::Duration;

use reqwest::Url;
use serde_json::{Value, json};

use crate::mail::Mail;
use crate::post::{Address, Http};

/// Of one try.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Workflows of Microsoft Teams are here. They take cards alone.
const TAKE_CARDS: [&str; 3] = [".logic.azure.com", ".logic.azure.us", ".api.powerplatform.com"];

/// The way to people.
pub struct Webhook(Way);

enum Way {
    Chat { http: Box<Http>, takes_cards: bool },
    Mail(Mail),
}

impl Webhook {
    /// To this address.
    ///
    /// # Errors
    /// What was expected. The address is a secret, and is in no message.
    pub fn new(address: &str) -> Result<Self, String> {
        let url = Url::parse(address.trim()).ok();
        if let Some(url) = url.as_ref().filter(|url| matches!(url.scheme(), "smtp" | "smtps")) {
            return Mail::new(url).map(|mail| Self(Way::Mail(mail)));
        }
        let url = url.filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host()).ok_or_else(|| {
            "expected the address of a webhook, which begins with https://, or of a mail server with smtps://"
                .to_owned()
        })?;
        let takes_cards = url.host_str().is_some_and(|host| TAKE_CARDS.iter().any(|end| host.ends_with(end)));
        let http = Http::with_secret_path(Address { url, headers: Vec::new(), timeout: TIMEOUT });
        Ok(Self(Way::Chat { http: Box::new(http), takes_cards }))
    }

    /// Posts a message, again when the way there is disturbed.
    ///
    /// # Errors
    /// Why it was not taken.
    pub async fn send(&self, text: &str) -> Result<(), String> {
        let (http, takes_cards) = match &self.0 {
            Way::Chat { http, takes_cards } => (http, *takes_cards),
            Way::Mail(mail) => return mail.send(text).await,
        };
        let text = harmless(text);
        let body = if takes_cards { card(&text) } else { json!({ "text": text }) };
        http.post(body.to_string().into_bytes()).await.map(|_| ())
    }
}

fn card(text: &str) -> Value {
    let content = json!({
        "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
        "type": "AdaptiveCard",
        "version": "1.2",
        "body": [{"type": "TextBlock", "text": text, "wrap": true}],
    });
    let attachment = json!({"contentType": "application/vnd.microsoft.card.adaptive", "content": content});
    json!({"type": "message", "attachments": [attachment]})
}

/// Messages quote errors, and these quote data: none of it is to call people or to hide a link.
fn harmless(text: &str) -> String {
    text.replace('<', "‹").replace('>', "›").replace('@', "@\u{200b}").replace("](", "] (")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::post::tests::Server;

    fn send(address: &str, text: &str) -> Result<(), String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(Webhook::new(address).unwrap().send(text))
    }

    #[test]
    fn a_message_is_a_text_that_calls_nobody() {
        let server = Server::start(&[200]);
        send(&format!("http://{}/hook", server.address), "failed: <!channel> @all [a](b)").unwrap();
        let request = server.next();
        let (_, body) = request.split_once("\r\n\r\n").unwrap();
        let body: Value = serde_json::from_str(body).unwrap();
        assert_eq!(body, json!({"text": "failed: ‹!channel› @\u{200b}all [a] (b)"}));
    }

    #[test]
    fn workflows_of_teams_get_a_card() {
        let takes_cards =
            |address: &str| matches!(Webhook::new(address), Ok(Webhook(Way::Chat { takes_cards: true, .. })));
        assert!(takes_cards("https://prod-1.westeurope.logic.azure.com:443/workflows/1"));
        assert!(
            !takes_cards("https://hooks.slack.test/services/T0") && !takes_cards("https://api.powerplatform.com.test/")
        );
        assert_eq!(card("late").pointer("/attachments/0/content/body/0/text"), Some(&json!("late")));
    }

    #[test]
    fn no_message_has_the_address() {
        let server = Server::start(&[404]);
        let why = send(&format!("http://{}/secret?sig=secret", server.address), "late").unwrap_err();
        assert_eq!(why, "127.0.0.1 answered 404 Not Found");
        for address in ["secret", "ftp://secret/", ""] {
            let why = Webhook::new(address).map(|_| ()).unwrap_err();
            assert!(why.contains("https://") && !why.contains("secret"), "{why}");
        }
    }
}
