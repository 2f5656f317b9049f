//! Changing the secret of a running node.

use tabularaft_engine::base::text::joined;
use tabularaft_engine::transport::Secret;

use crate::admin::protocol::error::AdminError;
use crate::membership::roster::details;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// How long a member may take to say which secrets it has.
const ASK_MS: u64 = 1_000;

/// # The secret
impl Node {
    /// Replaces the secret of this node, and ends the connections that were accepted with a secret that it no longer has.
    /// A rotation calls this twice on each node: see [`Secret::begin_rotation`] and [`Secret::end_rotation`].
    ///
    /// # Errors
    ///
    /// [`Refused`](crate::admin::AdminErrorKind::Refused) if the new value has no secret in common with this node's present
    /// one, or with that of a member that answers: this node would be cut off. Nothing is changed then.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn set_secret(&self, secret: Secret) -> Result<(), AdminError> {
        let (node, next) = (&self.inner, secret.fingerprints());
        if next == node.transport.secret.fingerprints() {
            return Ok(());
        }
        let checked = Box::pin(check(node, &next)).await;
        let what = format!("secret set to {}", joined(&next, " and "));
        let error = checked.as_ref().err().map(|error| error.kind.text());
        node.lifecycle.journal.audit("the node's process", "this machine", &what, error);
        // At SIGHUP no caller gets the error.
        checked.inspect_err(|error| tracing::warn!(%error, "the new secret is refused"))?;
        node.transport.secret.set(secret);
        node.check_admissions();
        Ok(())
    }
}

async fn check(node: &NodeShared, next: &[String]) -> Result<(), AdminError> {
    let (own, shares) =
        (node.transport.secret.fingerprints(), |theirs: &[String]| theirs.iter().any(|it| next.contains(it)));
    if !shares(&own) {
        return Err(AdminError::refused(
            "the new secret has nothing in common with this node's present one; restore the file, and begin with \
             `store-admin secret begin-rotation`",
        ));
    }
    let Some(replica) = node.replica().filter(|_| own.iter().any(|it| !next.contains(it))) else {
        return Ok(());
    };
    let members = details::of_all(node, &replica, node.config.patience_ms(ASK_MS)).await;
    let answered = members.iter().map(|member| &member.details).filter(|member| member.version.is_some());
    let lacking: Vec<_> =
        answered.filter(|member| !member.secrets.as_deref().is_some_and(shares)).map(|it| &it.name).collect();
    if lacking.is_empty() {
        return Ok(());
    }
    Err(AdminError::refused(format!(
        "these members lack the new secret: {}; give them the file with both secrets first",
        joined(lacking, ", ")
    )))
}
