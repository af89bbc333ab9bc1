//! Tokens of the provider as bearer tokens. Each stands for a token of the cluster, so that the rest knows only those. Edge.

use lake_engine_tables::catalog::Groups;
use lake_http::Remote;
use lake_proto::Fault;
use lake_security::token::Token;

use crate::master::Master;
use crate::security::Shown;

impl Master {
    /// The token of the cluster for one of the provider; `None` when there is no provider, or `bearer` has another form.
    ///
    /// # Errors
    /// `denied` for a token that does not count, or whose groups have no role here.
    pub(crate) async fn exchange_token(&self, bearer: &str, remote: Remote) -> Result<Option<Token>, Fault> {
        let Some(provider) = self.provider.as_ref().filter(|_| lake_oidc::is_token(bearer)) else { return Ok(None) };
        let subject = provider.verify(bearer).await?;
        let (key, issued_at_s) = ((subject.name.clone(), subject.roles.clone()), subject.issued_at_s);
        let counts = |token: &Token| self.security.visitor(&Shown::Token(token.clone())).is_ok();
        let known = || self.bearer_logins.known.lock().get(&key).cloned().filter(|(_, token)| counts(token));
        if let Some((_, token)) = known().filter(|(newest, _)| issued_at_s <= *newest) {
            return Ok(Some(token));
        }
        let _creating = self.bearer_logins.creating.lock().await;
        let token = match known() {
            Some((_, token)) => {
                Box::pin(self.set_groups(subject.name, Groups { roles: subject.roles, issued_at_s })).await?;
                token
            }
            None => Box::pin(self.sign_on(subject, remote)).await?,
        };
        let mut logins = self.bearer_logins.known.lock();
        logins.retain(|_, (_, token)| counts(token));
        logins.insert(key, (issued_at_s, token.clone()));
        Ok(Some(token))
    }
}
