//! Checks that links and names in the manual, and page paths in the source, point at something that exists.

use super::{ROOT, files, pages, read};
use std::path::Path;

/// The site's table of contents.
const CONTENTS: &str = "docs/SUMMARY.md";

/// The lines of a page that are outside its code blocks.
fn prose(page: &str) -> Vec<&str> {
    let parts = page.split("```").step_by(2);
    parts.flat_map(str::lines).collect()
}

/// The anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let kept = heading.trim().chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

/// Whether `target`, a path with an optional `#anchor`, exists relative to `folder`.
pub(super) fn resolves(folder: &Path, target: &str) -> bool {
    let (file, wanted) = target.split_once('#').map_or((target, None), |(file, wanted)| (file, Some(wanted)));
    let path = Path::new(ROOT).join(folder).join(file);
    let Some(wanted) = wanted else { return path.exists() };
    let text = std::fs::read_to_string(path).unwrap_or_default();
    prose(&text).iter().any(|line| line.starts_with('#') && anchor(line.trim_start_matches('#')) == wanted)
}

/// The targets of a page's relative links. A bare anchor gets the page's own file name.
pub(super) fn links(page: &str) -> Vec<String> {
    let (text, own) = (read(page), page.rsplit('/').next().unwrap_or(page));
    let after_text = prose(&text).into_iter().flat_map(|line| line.split("](").skip(1));
    let targets = after_text.filter_map(|rest| rest.split(')').next()).filter(|target| !target.contains("://"));
    targets.map(|target| if target.starts_with('#') { format!("{own}{target}") } else { target.to_owned() }).collect()
}

#[test]
fn every_relative_link_and_anchor_resolves() {
    let mut broken = Vec::new();
    for page in pages() {
        let folder = Path::new(&page).parent().expect("a folder");
        let targets = links(&page).into_iter().filter(|target| !resolves(folder, target));
        broken.extend(targets.map(|target| format!("{page}: {target}")));
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn every_page_can_be_reached_from_the_readme() {
    let real = |path: &Path| Path::new(ROOT).join(path).canonicalize().ok();
    let mut unreached = pages();
    unreached.retain(|page| page != "README.md" && page != CONTENTS);
    let mut pending = vec!["README.md".to_owned()];
    while let Some(page) = pending.pop() {
        let folder = Path::new(&page).parent().expect("a folder");
        for target in links(&page) {
            let target = real(&folder.join(target.split('#').next().unwrap_or_default()));
            if let Some(found) = unreached.iter().position(|page| real(Path::new(page)) == target) {
                pending.push(unreached.remove(found));
            }
        }
    }
    assert!(unreached.is_empty(), "link to these pages from README.md or a page that it links to: {unreached:?}");
}

#[test]
fn every_page_is_in_the_table_of_contents() {
    let listed = links(CONTENTS);
    let mut missing = pages();
    missing.retain(|page| page != CONTENTS);
    missing.retain(|page| {
        let link = page.strip_prefix("docs/").map_or_else(|| format!("../{page}"), str::to_owned);
        !listed.contains(&link)
    });
    assert!(missing.is_empty(), "add these pages to {CONTENTS}: {missing:?}");
}

#[test]
fn every_page_named_in_the_source_exists() {
    let folders = ["agent", "bootstrap", "docs", "policies", "protocol", "simulation"];
    let sources = folders.iter().flat_map(|folder| files(folder, &["rs", "yaml", "json", "txt", "tpl", "html", "md"]));
    let (mut named, mut broken) = (0, Vec::new());
    for source in sources {
        let text = read(&source);
        for word in text.split(|c: char| !(c.is_ascii_alphanumeric() || "/.-_#".contains(c))) {
            let path = word.trim_start_matches(['.', '/']).trim_end_matches('.');
            if path.starts_with("docs/") && path.contains(".md") {
                named += 1;
                if !resolves(Path::new(""), path) {
                    broken.push(format!("{source}: {path}"));
                }
            }
        }
    }
    assert!(named > 20, "only {named} page paths were found");
    assert!(broken.is_empty(), "these pages do not exist:\n{}", broken.join("\n"));
}

#[test]
fn every_metric_in_the_alert_rules_is_in_the_reference() {
    let (page, reference) = (read("bootstrap/chart/monitoring/alerts.yaml"), read("docs/reference/metrics.md"));
    let words = page.split(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
    let metrics: Vec<&str> =
        words.filter(|word| word.starts_with("pilot_") || word.starts_with("cassandra_")).collect();
    assert!(!metrics.is_empty());
    for metric in metrics {
        assert!(reference.contains(&format!("\n| `{metric}` |")), "{metric} is not in the metrics reference");
    }
}
