//! Reads lists page by page, and narrows them by label in namespaces that hold many other objects.
//!
//! Pods and PVCs are recognized by name, because a PVC that was created by hand or restored from a snapshot may have no
//! labels. So the StatefulSet's selector is only a shortcut: a filtered list is used if it contains every object that the
//! last list had, and an unfiltered list is read at least every [`UNFILTERED_EVERY`].

use super::{Api, Failed};
use kube::api::ListParams;
use protocol::id::PilotName;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;
use steps::kubernetes::call::{Answer, Call, Failure};
use steps::kubernetes::translate::{HttpCall, read};

/// Objects per page, as kubectl uses. Only one page is in memory at a time.
const PAGE_SIZE: u32 = 500;
/// A list is filtered only if it holds at least this many objects of other workloads.
const FILTER_FROM: usize = 100;
/// The longest time for which a new PVC without the StatefulSet's labels can go unnoticed.
const UNFILTERED_EVERY: Duration = Duration::from_secs(60);

/// What is known about filtering lists by label.
#[derive(Debug, Default)]
pub(super) struct Filters {
    /// The first StatefulSet's `matchLabels`, as a label selector. Pods and PVCs of further racks carry them too.
    selector: Option<String>,
    /// By the path of the list.
    lists: BTreeMap<String, Filter>,
}

#[derive(Debug, Clone)]
struct Filter {
    /// The cluster's objects in the last list.
    members: BTreeSet<PilotName>,
    /// When the next unfiltered list is due, on the boot clock.
    until: Duration,
    /// False if the selector was seen to miss one of the cluster's objects.
    complete: bool,
}

impl Filters {
    /// Takes the selector from the first StatefulSet, as the API server returned it.
    pub(super) fn learn_selector(&mut self, statefulset: &[u8]) {
        let statefulset: Value = serde_json::from_slice(statefulset).unwrap_or_default();
        let labels = statefulset["spec"]["selector"]["matchLabels"].as_object().into_iter().flatten();
        let labels: Vec<String> =
            labels.filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?))).collect();
        self.selector = (!labels.is_empty()).then(|| labels.join(","));
    }
}

#[derive(Deserialize)]
struct Page {
    #[serde(default)]
    metadata: PageMetadata,
    items: Vec<IgnoredAny>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PageMetadata {
    resource_version: String,
    r#continue: Option<String>,
}

impl Api {
    pub(super) fn filters(&self) -> MutexGuard<'_, Filters> {
        self.filters.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads a whole list, as one snapshot.
    pub(super) async fn list(&self, call: &Call, http: &HttpCall) -> Result<Answer, Failed> {
        let now = self.clock.boot();
        let (selector, filter) = {
            let filters = self.filters();
            (filters.selector.clone(), filters.lists.get(&http.path).filter(|filter| now < filter.until).cloned())
        };
        let mut filtered = None;
        if let (Some(selector), Some(filter)) = (&selector, filter.as_ref().filter(|filter| filter.complete)) {
            let (answer, _) = self.pages(call, http, Some(selector)).await?;
            let members = members(&answer).unwrap_or_default();
            if members.is_superset(&filter.members) {
                self.filters().lists.insert(http.path.clone(), Filter { members, ..*filter });
                return Ok(answer);
            }
            // An object was deleted, or lacks the labels. Only the unfiltered list can tell which.
            filtered = Some(members);
        }
        let (answer, objects) = self.pages(call, http, None).await?;
        let members = members(&answer).filter(|members| objects >= members.len() + FILTER_FROM);
        let mut filters = self.filters();
        match members {
            None => drop(filters.lists.remove(&http.path)),
            // The selector is tried again when this entry expires.
            Some(_) if filter.is_some_and(|filter| !filter.complete) => {}
            Some(members) => {
                let complete = filtered.is_none_or(|filtered| filtered.is_superset(&members));
                filters.lists.insert(http.path.clone(), Filter { members, until: now + UNFILTERED_EVERY, complete });
            }
        }
        Ok(answer)
    }

    /// Follows continue tokens to the end. Returns the cluster's objects, and how many objects were listed in all.
    async fn pages(&self, call: &Call, http: &HttpCall, selector: Option<&str>) -> Result<(Answer, usize), Failed> {
        let (path, required) = http.path.split_once("?labelSelector=").unwrap_or((&http.path, ""));
        let selectors: Vec<&str> = [required].into_iter().chain(selector).filter(|part| !part.is_empty()).collect();
        let mut parameters = ListParams::default().limit(PAGE_SIZE);
        parameters.label_selector = (!selectors.is_empty()).then(|| selectors.join(","));
        let mut earlier: Option<(Answer, String)> = None;
        let mut objects = 0;
        loop {
            let request = kube::core::Request::new(path).list(&parameters);
            let request = request.map_err(|error| Failure::Unreadable(format!("cannot build the request: {error}")))?;
            let response = self.request(&HttpCall { path: request.uri().to_string(), ..http.clone() }).await?;
            let succeeded = (200..300).contains(&response.status);
            if !succeeded && earlier.is_some() {
                // Typically 410: the snapshot has expired. This says nothing about permissions, so it is no refusal.
                let failure = format!("HTTP {} for a later page of {path}", response.status);
                return Err(response.failed(Failure::Ambiguous(failure)));
            }
            let mut answer =
                read(&self.names, call, response.status, &response.body).map_err(|failure| response.failed(failure))?;
            if !succeeded {
                return Ok((answer, 0));
            }
            let page: Page = serde_json::from_slice(&response.body)
                .map_err(|error| Failure::Unreadable(format!("invalid list from {path}: {error}")))?;
            objects += page.items.len();
            if let Some((earlier, version)) = earlier {
                if version != page.metadata.resource_version {
                    return Err(Failure::Ambiguous(format!("the pages of {path} differ in resourceVersion")).into());
                }
                merge(&mut answer, earlier);
            }
            parameters.continue_token = page.metadata.r#continue.filter(|token| !token.is_empty());
            if parameters.continue_token.is_none() {
                return Ok((answer, objects));
            }
            earlier = Some((answer, page.metadata.resource_version));
        }
    }
}

/// The members whose pods or PVCs a list holds. `None` for other lists, which are never filtered.
fn members(answer: &Answer) -> Option<BTreeSet<PilotName>> {
    if let Answer::Pods(pods, _) = answer {
        Some(pods.keys().cloned().collect())
    } else if let Answer::Claims(claims, _) = answer {
        Some(claims.keys().cloned().collect())
    } else {
        None
    }
}

fn merge(page: &mut Answer, earlier: Answer) {
    match (page, earlier) {
        (Answer::Pods(page, _), Answer::Pods(earlier, _)) => page.extend(earlier),
        (Answer::Claims(page, _), Answer::Claims(earlier, _)) => page.extend(earlier),
        (Answer::Pilots(Some(page)), Answer::Pilots(Some(earlier))) => page.extend(earlier),
        (Answer::Sets(page, _), Answer::Sets(earlier, _)) => {
            let (page, earlier) = (Arc::make_mut(page), Arc::unwrap_or_clone(earlier));
            page.own.extend(earlier.own);
            page.foreign.extend(earlier.foreign);
        }
        // The pages of one list are of one kind.
        (_, _) => {}
    }
}
