//! Jobs whose tables were dropped or renamed by statements.

use chrono::NaiveDate;
use lake_engine_stores::{Guard, Profiles};
use lake_job_file::LoadOptions;

use super::*;

fn job(folder: &std::path::Path) -> Pipeline {
    let text = "[job]\nname = \"j\"\n[warehouse]\nroot = \"lake\"\n\
                [[table]]\nname = \"gold.t\"\nmode = \"append\"\nsql = \"SELECT 1 AS n\"\n";
    let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), folder);
    lake_job_file::parse("job.toml", text, &options, &|_| Err("there is no such file".to_owned())).unwrap()
}

#[tokio::test]
async fn a_job_fills_a_new_table_after_its_own_was_dropped_and_the_folder_where_it_may_not_look() {
    let folder = tempfile::tempdir().unwrap();
    let (job, stores) = (job(folder.path()), Arc::new(Stores::new(Profiles::default())));
    assert_eq!(placed(job.clone(), &stores).await.unwrap(), job);
    assert!(!folder.path().join("lake").exists());

    let drop = Edit::DropTable { name: named("gold.t"), path: "gold/t".to_owned(), at_ms: 7 };
    stored(&job, &stores).unwrap().change(&drop).await.unwrap();
    let (moved, other) = tokio::join!(placed(job.clone(), &stores), placed(job.clone(), &stores));
    let moved = moved.unwrap();
    assert_eq!(other.unwrap(), moved);
    let location = &moved.tables.first().unwrap().location;
    assert!(location.contains("/lake/gold/.tables/"), "{location}");

    let guard = Guard::new("/elsewhere", "").unwrap();
    let guarded = Arc::new(Stores::new(Profiles::default()).with_guard(Some(&guard)));
    assert_eq!(placed(job.clone(), &guarded).await.unwrap(), job);
}
