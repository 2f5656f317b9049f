//! A session works on every node after its login, and on no node after "log out everywhere".
#![allow(dead_code, reason = "the documentation tests run the program's `main`")]

include!("programs/sessions.rs");

use super::trial::{Application, Caller, Trial, seeds};

use std::sync::Arc;

const USERS: u64 = 3;

#[derive(Default)]
struct Account {
    /// The tokens whose logins have returned, in that order.
    tokens: Vec<(String, Login)>,
    /// So many of the first tokens were known to a logout that has returned.
    ended: usize,
    logouts_begun: u64,
    logouts_returned: u64,
}

/// What was known when a login began.
#[derive(Clone, Copy)]
struct Login {
    logouts_returned: u64,
}

#[derive(Clone, Default)]
struct Accounts {
    all: Arc<[parking_lot::Mutex<Account>; USERS as usize]>,
    /// Whether each checked session had to work.
    checks: Arc<parking_lot::Mutex<Vec<bool>>>,
}

impl Accounts {
    async fn log_in(&self, sessions: &Sessions, user: usize, token: String) {
        let login = Login { logouts_returned: self.all[user].lock().logouts_returned };
        if sessions.log_in(&user.to_string(), &token).await.is_ok() {
            self.all[user].lock().tokens.push((token, login));
        }
    }

    async fn log_out(&self, sessions: &Sessions, user: usize) {
        let known = self.all[user].lock().tokens.len();
        self.all[user].lock().logouts_begun += 1;
        while sessions.log_out_everywhere(&user.to_string()).await.is_err() {}

        let mut account = self.all[user].lock();
        account.ended = account.ended.max(known);
        account.logouts_returned += 1;
    }

    /// Checks the newest session, and the newest session that has ended.
    async fn check(&self, sessions: &Sessions, user: usize, caller: &Caller) {
        let newest = self.all[user].lock().tokens.last().cloned();
        if let Some((token, login)) = newest
            && let Ok(found) = sessions.user_of(&token).await
            && self.all[user].lock().logouts_begun == login.logouts_returned
        {
            caller.require(found == Some(user.to_string()), || format!("{token} gives {found:?}"));
            self.checks.lock().push(true);
        }

        let ended = self.all[user].lock().ended.checked_sub(1);
        if let Some((token, _)) = ended.map(|last| self.all[user].lock().tokens[last].clone())
            && let Ok(found) = sessions.user_of(&token).await
        {
            caller.require(found.is_none(), || format!("{token} has survived a logout"));
            self.checks.lock().push(false);
        }
    }
}

impl Application for Accounts {
    async fn call(self, node: Node, mut caller: Caller) -> Result<(), Error> {
        let sessions = Sessions::open(node).await?;
        while caller.goes_on().await {
            let user = caller.below(USERS) as usize;
            match caller.below(5) {
                0 => self.log_out(&sessions, user).await,
                1 | 2 => self.log_in(&sessions, user, format!("token {}", caller.below(u64::MAX))).await,
                _ => self.check(&sessions, user, &caller).await,
            }
        }
        Ok(())
    }
}

#[test]
fn a_session_works_everywhere_until_its_user_logs_out_everywhere() {
    for seed in seeds() {
        let accounts = Accounts::default();
        Trial::through_restarts(seed, accounts.clone()).end_calls();

        for had_to_work in [true, false] {
            assert!(accounts.checks.lock().iter().filter(|check| **check == had_to_work).count() > 20);
        }
    }
}
