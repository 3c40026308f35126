//! The lines for OpenSearch and Elasticsearch. Both run the same scenarios, while a client indexes numbered documents.

use super::{Line, SMOKE_LINE, Story};
use simulation::database::Server;
use simulation::sandbox::distribution::FetchError;
use simulation::sandbox::distribution::Progress;
use simulation::sandbox::distribution::search::{Release, ensure_search};
use simulation::sandbox::search::Servers;
use simulation::scenario::runner::Needs::{Check, Members, Nothing, Previous, Setup};
use simulation::scenario::sandbox::search::{self, logging, pools, recovery, restarts, scaling, security, settings};
use simulation::scenario::sandbox::{healthy, rows, spares, steps};
use std::sync::Arc;

pub(super) type Fetched = Result<Arc<dyn Server>, FetchError>;

const OPENSEARCH: [Release; 3] = [Release::OPENSEARCH_BEFORE, Release::OPENSEARCH, Release::OPENSEARCH_NEXT];
const ELASTICSEARCH: [Release; 3] =
    [Release::ELASTICSEARCH_BEFORE, Release::ELASTICSEARCH, Release::ELASTICSEARCH_NEXT];

pub(super) const LINES: &[Line] = &[
    line("opensearch-smoke", SMOKE, 40, || plain(Release::OPENSEARCH)),
    line("opensearch-operations", OPERATIONS, 41, || plain(Release::OPENSEARCH_FULL)),
    line("opensearch-spares", SPARES, 254, || plain(Release::OPENSEARCH)),
    line("opensearch-upgrade", UPGRADE, 43, || upgraded(OPENSEARCH)),
    line("opensearch-pools", POOLS, 44, || pooled(Release::OPENSEARCH_FULL)),
    line("opensearch-security", SECURITY, 45, || secure(Release::OPENSEARCH_SECURE)),
    line("opensearch-logging", LOGGING, 46, logging_cluster),
    line("opensearch-tune", super::TUNE, 58, || plain(Release::OPENSEARCH)),
    line("elasticsearch-smoke", SMOKE, 30, || plain(Release::ELASTICSEARCH)),
    line("elasticsearch-operations", OPERATIONS, 31, || plain(Release::ELASTICSEARCH)),
    line("elasticsearch-upgrade", UPGRADE, 33, || upgraded(ELASTICSEARCH)),
    line("elasticsearch-pools", POOLS, 34, || pooled(Release::ELASTICSEARCH)),
    line("elasticsearch-security", SECURITY, 35, || secure(Release::ELASTICSEARCH)),
];

pub(super) const fn line(name: &'static str, stories: &'static [Story], octet: u8, database: fn() -> Fetched) -> Line {
    Line { name, stories, database, octet, settings: Some("node.attr.rolled: never\n"), ..SMOKE_LINE }
}

pub(super) fn servers(release: Release) -> Result<Servers, FetchError> {
    Ok(Servers::plain(ensure_search(release, Progress::Shown)?))
}

fn plain(release: Release) -> Fetched {
    Ok(Arc::new(servers(release)?))
}

fn upgraded(releases: [Release; 3]) -> Fetched {
    let others =
        releases.into_iter().map(|release| ensure_search(release, Progress::Shown)).collect::<Result<_, _>>()?;
    Ok(Arc::new(Servers { others, ..servers(releases[0])? }))
}

fn pooled(release: Release) -> Fetched {
    Ok(Arc::new(Servers { pools: pools::layout(release.product, [3, 3, 0]), ..servers(release)? }))
}

fn logging_cluster() -> Fetched {
    let others = vec![ensure_search(Release::OPENSEARCH_FULL_NEXT, Progress::Shown)?];
    Ok(Arc::new(Servers { others, pools: logging::layout(2), ..servers(Release::OPENSEARCH_SCHEDULER)? }))
}

/// The first member is a dedicated manager, which in OpenSearch cannot check a password until a data node has joined.
fn secure(release: Release) -> Fetched {
    Ok(Arc::new(Servers { secure: true, pools: pools::layout(release.product, [1, 2, 0]), ..servers(release)? }))
}

const FORM: Story = (Setup, "three_members_form", |s| Box::pin(steps::form(s, 3)));
const WRITE: Story = (Setup, "documents_are_indexed_from_here_on", |s| Box::pin(search::write(s)));
const EPOCHS: Story = (Check, "no_deposed_coordinator_wrote", |s| Box::pin(rows::epochs(s)));
const NO_ALARM: Story = (Members(3), "healthy_cluster_raises_no_alarm", |s| Box::pin(healthy::raises_no_alarm(s)));
const READ: Story = (Check, "every_acknowledged_document_is_found", |s| Box::pin(rows::all_rows(s)));

const SMOKE: &[Story] = &[
    FORM,
    WRITE,
    NO_ALARM,
    (Members(3), "scale_in_drains_a_member", |s| Box::pin(scaling::scale(s, 2))),
    READ,
    super::RESTORE,
];

const SPARES: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "two_nodes_die_in_a_row", |s| Box::pin(spares::two_nodes_die_in_a_row(s))),
    EPOCHS,
    READ,
];

const OPERATIONS: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "dynamic_settings_need_no_restart", |s| Box::pin(settings::dynamic(s))),
    (Members(3), "deleted_pod_restarts_under_a_hold", |s| Box::pin(restarts::deleted_pod(s))),
    (Members(3), "scale_in_below_the_copies_is_refused", |s| Box::pin(scaling::refused_scale_in(s))),
    (Members(3), "blocked_drain_is_explained_and_cancelled", |s| Box::pin(scaling::cancelled_drain(s))),
    (Members(3), "scale_out_to_five", |s| Box::pin(scaling::scale(s, 5))),
    (Members(5), "drain_survives_a_killed_coordinator", |s| Box::pin(scaling::kill_coordinator_while_draining(s))),
    (Members(4), "scale_in_to_three", |s| Box::pin(scaling::scale(s, 3))),
    (Members(3), "no_server_exited_unexpectedly", |s| Box::pin(rows::restarts(s))),
    (Members(3), "broken_setting_stops_the_rollout_until_reverted", |s| Box::pin(restarts::broken_setting(s))),
    (Members(3), "lost_volume_with_replicas_is_replaced", |s| Box::pin(recovery::lost_volume_with_replicas(s))),
    (Members(3), "lost_volume_without_replicas_needs_approval", |s| {
        Box::pin(recovery::lost_volume_without_replicas(s))
    }),
    (Members(3), "volume_of_another_cluster_is_refused", |s| Box::pin(recovery::foreign_volume(s))),
    EPOCHS,
    READ,
];

/// The numbers are places in the list of releases.
const UPGRADE: &[Story] = &[
    FORM,
    WRITE,
    (Members(3), "major_upgrade_from_an_early_minor_is_refused", |s| Box::pin(restarts::refused_version(s, 2, None))),
    (Members(3), "minor_upgrade", |s| Box::pin(restarts::upgrade(s, 1))),
    (Previous, "major_upgrade", |s| Box::pin(restarts::upgrade(s, 2))),
    (Previous, "downgrade_is_refused", |s| Box::pin(restarts::refused_version(s, 1, Some(2)))),
    (Previous, "new_version_drains_a_member", |s| Box::pin(scaling::scale(s, 2))),
    EPOCHS,
    READ,
];

const POOLS: &[Story] = &[
    (Setup, "managers_and_data_nodes_form", |s| Box::pin(pools::resize(s, [3, 3, 0]))),
    WRITE,
    (Nothing, "data_nodes_scale_out_to_five", |s| Box::pin(pools::resize(s, [3, 5, 0]))),
    (Previous, "data_nodes_scale_in_to_three", |s| Box::pin(pools::resize(s, [3, 3, 0]))),
    (Nothing, "managers_scale_out_to_five", |s| Box::pin(pools::resize(s, [5, 3, 0]))),
    (Previous, "managers_scale_in_to_three", |s| Box::pin(pools::resize(s, [3, 3, 0]))),
    (Nothing, "coordinating_pool_is_added", |s| Box::pin(pools::resize(s, [3, 3, 1]))),
    (Previous, "coordinating_pool_is_removed", |s| Box::pin(pools::resize(s, [3, 3, 0]))),
    (Nothing, "rollout_restarts_the_managers_last", |s| Box::pin(restarts::roll(s))),
    EPOCHS,
    READ,
];

const SECURITY: &[Story] = &[
    (Setup, "secured_cluster_forms", |s| Box::pin(pools::resize(s, [1, 2, 0]))),
    WRITE,
    (Nothing, "only_the_administrator_reads_documents", |s| Box::pin(security::access_is_restricted(s))),
    (Nothing, "keystore_has_the_entry_of_the_secret", |s| Box::pin(security::keystore_is_filled(s))),
    (Nothing, "certificate_changes_beside_a_dead_node", |s| Box::pin(security::certificate_changes_degraded(s))),
    (Nothing, "damaged_account_is_repaired", |s| Box::pin(security::account_is_repaired(s))),
    (Nothing, "pilot_user_can_add_a_manager", |s| Box::pin(pools::resize(s, [2, 2, 0]))),
    (Previous, "pilot_user_can_remove_a_manager", |s| Box::pin(pools::resize(s, [1, 2, 0]))),
    READ,
    (Nothing, "changed_password_does_not_affect_the_pilots", |s| Box::pin(security::password_is_changed(s))),
];

const LOGGING: &[Story] = &[
    (Setup, "two_zones_get_a_pipeline_a_stream_and_an_alias", |s| Box::pin(logging::set_up(s))),
    WRITE,
    (Setup, "scale_in_finishes_beside_a_replica_without_a_place", |s| Box::pin(logging::scale_in(s))),
    (Nothing, "removal_of_a_zone_is_refused", |s| Box::pin(logging::refused_zone_removal(s))),
    (Nothing, "major_upgrade_leaves_no_archived_setting", |s| Box::pin(logging::upgrade(s))),
    (Nothing, "stream_and_alias_are_restored", |s| Box::pin(logging::restore(s))),
    READ,
];
