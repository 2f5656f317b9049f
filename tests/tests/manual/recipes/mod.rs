//! Each recipe of the guide keeps its promise on three simulated nodes, with concurrent callers and restarts.
//!
//! The folder `programs` has the program of each page, which its test includes.

mod job_queue;
mod leaderboard;
mod presence;
mod rate_limiter;
mod sessions;
mod trial;

use crate::blocks::{blocks, root};

#[test]
fn the_tested_programs_are_those_of_the_pages() {
    let pages = std::fs::read_dir(root().join("docs/guide")).unwrap().map(|page| page.unwrap().file_name());
    let pages: Vec<_> = pages.map(|page| page.into_string().unwrap()).collect();
    let recipes: Vec<_> =
        pages.iter().filter_map(|page| page.strip_prefix("recipe-")?.strip_suffix(".md")).collect();
    assert_eq!(recipes.len(), 5);

    for recipe in recipes {
        let file = format!("tests/tests/manual/recipes/programs/{}.rs", recipe.replace('-', "_"));
        let printed = &blocks(&format!("docs/guide/recipe-{recipe}.md"))[0].text;
        assert!(
            *printed == std::fs::read_to_string(root().join(&file)).unwrap(),
            "copy the page's program to {file}"
        );
    }
}
