//! Stories on a real Kubernetes: what the documentation offers, real kubectl and Helm, a real Cassandra.
//!
//! | variable | meaning |
//! | --- | --- |
//! | `KUBECONFIG` | the cluster; a namespace of its own is made in it and removed again |
//! | `PILOT_E2E_PILOT_IMAGE` | the pilot's image, as the cluster pulls it or has it |
//! | `PILOT_E2E_NEXT_PILOT_IMAGE` | another one of the pilot's, which the pilots are changed to |
//! | `PILOT_E2E_CASSANDRA_IMAGE` | Cassandra's; default `cassandra:5.0` |
//! | `PILOT_E2E_LOAD_IMAGES` | a command that brings the images to the cluster, run first |
//! | `PILOT_E2E_KILL_CONTAINER` | a command that kills a container; gets node and container id |
//! | `PILOT_E2E_NODE_POWER` | a command that takes a node's power away and brings it back; gets `off` or `on`, and the node |
//! | `PILOT_E2E_CONTROL_PLANE` | a command that takes a part of the control plane away and brings it back; gets `kill`, `pause` or `back`, and `kube-apiserver` or `etcd`; or `lag` or `back`, and `second-kube-apiserver`, which is one more that hears late from the store |
//! | `PILOT_E2E_WEBHOOK_ADDRESS` | an IP address of this machine that the API server can connect to |
//! | `PILOT_E2E_HELM` | a Helm; default `helm` |
//! | `PILOT_E2E_KEEP` | the namespaces are left behind |
//!
//! The test of a line is named `cassandra-LINE`. A scenario that lacks a prerequisite prints `NOT SHOWN`.
//!
//! The selected lines of [`SHARED`] run on one cluster and need the Kubernetes cluster to themselves. Every other line has its own
//! namespace, and can run beside the others in a separate process.

mod adopt;
mod backup;
mod cli;
mod cost;
mod datacenters;
mod document;
mod drift;
mod helm;
mod inject;
mod losses;
mod maintenance;
mod manifest;
mod outage;
mod pages;
mod pairs;
mod platform;
mod power;
mod racks;
mod readme;
mod rolls;
mod story;
mod target;
mod typed;
mod values;
mod watch;
mod webhook;

use crate::cluster::{Cluster, kubectl};
use crate::harness::{self, Harness};
use libtest_mimic::{Completion, Failed, Trial};
use manifest::Images;
use simulation::scenario::runner::Needs::{Check, Members, Previous, Setup};
use simulation::scenario::runner::{self, Scenario, Summary};
use std::collections::BTreeSet;
use std::process::Command;
use std::time::{Duration, SystemTime};
use story::{Outcome, Story};

type Part = Scenario<Story, Outcome>;

/// Stories that build on each other, in one namespace.
struct Line {
    name: &'static str,
    parts: &'static [Part],
    /// What it needs beside the cluster and the images.
    needs: fn() -> Result<(), String>,
}

const LINES: &[Line] = &[
    Line { name: "readme", parts: README, needs: helm::needs },
    Line { name: "manifest", parts: MANIFEST, needs: || Ok(()) },
    Line { name: "adopt", parts: ADOPT, needs: || Ok(()) },
    Line { name: "inject", parts: INJECT, needs: || Ok(()) },
    Line { name: "platform", parts: PLATFORM, needs: platform::needs },
    Line { name: "layout", parts: LAYOUT, needs: || Ok(()) },
    Line { name: "values", parts: VALUES, needs: helm::needs },
    Line { name: "document", parts: DOCUMENT, needs: || Ok(()) },
    Line { name: "webhook", parts: WEBHOOK, needs: webhook::needs },
    Line { name: "helm", parts: HELM, needs: helm::needs },
    Line { name: "racks", parts: RACKS, needs: racks::needs },
    Line { name: "datacenters", parts: DATACENTERS, needs: helm::needs },
    // First of the shared lines: it measures pilots that have no client and no history.
    Line { name: "cost", parts: COST, needs: || Ok(()) },
    Line { name: "outage", parts: OUTAGE, needs: outage::needs },
    Line { name: "lag", parts: LAG, needs: outage::needs },
    Line { name: "pairs", parts: PAIRS, needs: || Ok(()) },
    // Last: where it fails a node may stay without power.
    Line { name: "power", parts: POWER, needs: power::needs },
];

/// The lines that start from the same cluster, and measure or disrupt the nodes or the control plane.
const SHARED: [&str; 5] = ["cost", "outage", "lag", "pairs", "power"];

/// The scenarios that end a shared cluster, in order: the first stops the client, and the second needs it stopped.
const ENDING: [&str; 2] = [
    "every_acknowledged_row_is_read_back",
    "two_members_whose_claims_are_lost_at_once_are_replaced_once_a_person_gives_both_up",
];

const README: &[Part] = &[
    (Setup, "the_command_of_the_front_page_forms_three_members", |s| Box::pin(s.install_as_it_stands())),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(s.write())),
    (Members(3), "the_heap_goes_by_the_memory_limit_and_members_are_spread_over_nodes", |s| Box::pin(s.defaults())),
    (Members(3), "whatever_the_documentation_offers_to_look_with_shows_something", |s| Box::pin(s.pages_to_look())),
    (Members(3), "a_fourth_member_joins_by_kubectl_scale", |s| Box::pin(s.scale_release())),
    (Members(4), "helm_upgrade_changes_the_policy_and_no_size_and_no_pod", |s| Box::pin(s.upgrade())),
    (Previous, "helm_rollback_to_the_revision_of_three_takes_the_policy_back_and_no_member", |s| {
        Box::pin(s.rollback())
    }),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
];

const INJECT: &[Part] = &[
    (Setup, "a_set_with_injected_pilots_in_plain_containers_forms_three_members", |s| Box::pin(s.form_injected())),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(s.write())),
    (Members(3), "the_size_is_taken_out_of_what_is_applied_and_stays", |s| Box::pin(s.leave_size_to_others())),
    (Members(3), "the_plugin_of_kubectl_asks_a_pilot_through_a_forwarded_port", |s| Box::pin(s.ask_by_plugin())),
    (Members(3), "a_fourth_member_joins_by_kubectl_scale", |s| Box::pin(s.scale(4))),
    (Members(4), "a_member_leaves_and_a_pod_returns_while_pilots_take_other_images_in_place", |s| {
        Box::pin(s.upgrade_pilots())
    }),
    (Members(3), "one_pilot_is_restarted_by_another_image_in_its_pod", |s| Box::pin(s.restart_one_pilot())),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
];

const PLATFORM: &[Part] = &[
    (Setup, "one_command_forms_a_cluster_beside_an_ordinary_service", |s| Box::pin(s.inject_with_one_command())),
    (Check, "members_use_the_assigned_uid_their_variables_and_the_commit_log_volume", |s| {
        Box::pin(s.template_keeps_its_meaning())
    }),
    (Check, "applying_again_keeps_the_mesh_key_and_the_pods", |s| Box::pin(s.inject_again())),
];

const LAYOUT: &[Part] =
    &[(Setup, "pvc_at_the_data_directory_is_adopted_and_survives_a_crash", |s| Box::pin(s.adopt_data_directory()))];

const VALUES: &[Part] = &[
    (Setup, "jobs_create_the_mesh_key_and_fill_the_binding_secret", |s| Box::pin(s.install_with_binding())),
    (Previous, "stopped_value_stops_and_returns_the_same_member", |s| Box::pin(s.stop_and_start_by_values())),
];

const ADOPT: &[Part] = &[
    (Setup, "three_nodes_run_as_their_image_starts_them_without_a_pilot", |s| Box::pin(s.run_plain())),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(s.write())),
    (Setup, "pilots_are_injected_one_by_one_and_adopt_the_three_as_who_they_are", |s| Box::pin(s.adopt())),
    (Members(3), "pilots_roll_the_set_once_that_is_handed_to_them", |s| Box::pin(s.hand_roll_over())),
    (Members(3), "ordered_pods_return_after_all_were_deleted", |s| Box::pin(s.delete_all_ordered_pods())),
    (Members(3), "a_fourth_member_joins_by_kubectl_scale", |s| Box::pin(s.scale(4))),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Members(4), "the_pilots_are_taken_out_and_the_four_run_on_as_who_they_are", |s| Box::pin(s.give_back())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
];

const DOCUMENT: &[Part] = &[
    (Setup, "a_document_becomes_a_cluster_that_tells_in_it_how_it_stands", |s| Box::pin(s.form_by_document())),
    (Members(3), "each_zone_is_a_rack", |s| Box::pin(s.racks_are_zones())),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(s.write())),
    (Members(3), "a_fourth_member_joins_because_an_autoscaler_asks_the_document_for_it", |s| Box::pin(s.autoscale())),
    (Members(4), "a_size_that_somebody_sets_at_the_set_is_set_back", |s| Box::pin(s.set_back())),
    (Members(4), "two_that_set_sizes_in_a_race_leave_the_documents_last_word", |s| Box::pin(s.race_of_writers())),
    (Members(4), "the_fourth_leaves_by_scaling_the_document", |s| Box::pin(s.scale_document(3))),
    (Members(3), "a_size_that_is_refused_is_told_in_the_document_and_ends_no_pod", |s| {
        Box::pin(s.refused_in_document())
    }),
    (Members(3), "a_field_that_is_not_applied_is_named_in_the_document", |s| Box::pin(s.not_applied())),
    (Members(3), "a_roll_that_stops_is_told_in_the_document_and_the_template_before_heals_it", |s| {
        Box::pin(s.roll_stops())
    }),
    (Members(3), "a_document_that_is_deleted_and_made_again_is_the_same_clusters", |s| Box::pin(s.made_again())),
    (Members(3), "a_neighbour_in_the_namespace_and_a_namesake_in_another_are_strangers", |s| Box::pin(s.neighbours())),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
];

const RACKS: &[Part] = &[
    (Setup, "three_members_form_in_two_racks_each_with_its_set_in_its_zone", |s| Box::pin(s.form_in_racks())),
    (Setup, "rows_are_written_from_here_on", |s| Box::pin(s.write())),
    (Members(3), "the_superuser_logs_in_as_the_security_page_says", |s| Box::pin(s.log_in())),
    (Members(3), "what_racks_cannot_be_is_refused_at_admission_or_in_the_status", |s| Box::pin(s.racks_refused())),
    (Setup, "a_rack_is_added_by_the_document_alone_and_its_member_joins_before_another_leaves", |s| {
        Box::pin(s.add_rack())
    }),
    (Members(3), "drift_of_services_budget_and_a_racks_set_is_corrected_and_foreign_fields_stay", |s| {
        Box::pin(s.drift())
    }),
    (Members(3), "a_racks_set_that_is_deleted_is_made_again_and_its_member_returns", |s| Box::pin(s.delete_rack())),
    (Members(3), "a_restart_of_the_first_set_goes_through_all_racks_one_member_at_a_time", |s| Box::pin(s.roll())),
    (Members(3), "a_rack_is_given_up_by_the_document", |s| Box::pin(s.give_up_rack())),
    (Previous, "a_fourth_member_joins_the_smaller_rack", |s| Box::pin(s.grow_racks())),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
    (Previous, "what_pilots_made_goes_with_the_release_and_all_racks_return_with_the_next", |s| {
        Box::pin(s.racks_again())
    }),
];

const DATACENTERS: &[Part] = &[
    (Setup, "helm_installs_an_ordinary_cluster_with_passwords_and_tls", |s| Box::pin(s.install_first_datacenter())),
    (Setup, "listing_another_datacenter_restarts_no_database", |s| Box::pin(s.list_second_datacenter())),
    (Setup, "release_in_another_namespace_joins_through_the_service", |s| Box::pin(s.join_second_datacenter())),
    (Previous, "its_pod_is_ready_only_after_the_rebuild_and_has_every_row", |s| {
        Box::pin(s.rebuild_second_datacenter())
    }),
    (Previous, "its_approved_removal_leaves_every_row_in_the_first", |s| Box::pin(s.remove_second_datacenter())),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
];

const OUTAGE: &[Part] = &[
    (Setup, "three_members_form_one_after_the_other_in_a_restricted_namespace", |s| Box::pin(s.form())),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(s.write())),
    (Members(3), "for_five_minutes_without_an_api_server_members_serve_and_nothing_is_restarted_or_decided", |s| {
        Box::pin(s.without("kube-apiserver", "kill", Duration::from_secs(300)))
    }),
    (Members(3), "for_a_minute_with_a_store_that_stands_still_likewise", |s| {
        Box::pin(s.without("etcd", "pause", Duration::from_secs(60)))
    }),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
];

const LAG: &[Part] = &[
    (Setup, "three_members_form_one_after_the_other_in_a_restricted_namespace", |s| Box::pin(s.form())),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(s.write())),
    (Members(3), "over_an_api_server_that_lags_a_member_joins_and_leaves_and_the_coordinator_is_replaced", |s| {
        Box::pin(s.beside_a_server_that_lags())
    }),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
];

const WEBHOOK: &[Part] = &[
    (Setup, "the_namespace_gets_more_pvcs_than_fit_on_a_page", |s| Box::pin(s.crowd_namespace())),
    (Setup, "members_join_behind_a_3s_webhook_on_pvc_updates", |s| Box::pin(s.form_behind_slow_webhook())),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
];

const PAIRS: &[Part] = &[
    (Setup, "three_members_form_one_after_the_other_in_a_restricted_namespace", |s| Box::pin(s.form())),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(s.write())),
    (Members(3), "the_member_of_a_drained_node_returns_with_its_data", |s| Box::pin(s.drain())),
    (Members(3), "the_coordinator_is_killed_while_all_restart", |s| Box::pin(s.kill_while_rolling())),
    (Members(3), "the_node_of_a_member_that_joins_is_drained", |s| Box::pin(s.drain_while_joining())),
    (Members(4), "the_size_is_set_back_while_a_member_leaves", |s| Box::pin(s.back_while_leaving())),
    (Members(4), "the_pod_of_a_member_that_leaves_is_deleted", |s| Box::pin(s.delete_while_leaving())),
    (Members(3), "a_fourth_member_joins_by_kubectl_scale", |s| Box::pin(s.scale(4))),
    (Members(4), "a_restart_of_all_is_asked_for_while_a_member_leaves", |s| Box::pin(s.roll_while_leaving())),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
    (Members(3), "two_members_whose_claims_are_lost_at_once_are_replaced_once_a_person_gives_both_up", |s| {
        Box::pin(s.lose_two())
    }),
];

const COST: &[Part] = &[
    (Setup, "three_members_form_one_after_the_other_in_a_restricted_namespace", |s| Box::pin(s.form())),
    (Members(3), "what_pilots_use_at_rest_is_measured", |s| Box::pin(s.cost_at_rest())),
    (Members(3), "what_pilots_use_while_a_member_joins_is_measured", |s| Box::pin(s.cost_of_joining())),
    (Members(4), "how_long_nobody_coordinates_after_a_kill_is_measured", |s| Box::pin(s.time_without_coordinator())),
];

const POWER: &[Part] = &[
    (Setup, "three_members_form_one_after_the_other_in_a_restricted_namespace", |s| Box::pin(s.form())),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(s.write())),
    (Members(3), "all_nodes_lose_their_power_at_once_and_every_member_is_back", |s| Box::pin(s.power_of_all())),
    (Members(3), "the_coordinators_node_loses_its_power_and_its_member_is_back_with_it", |s| {
        Box::pin(s.power_comes_back())
    }),
    (
        Members(3),
        "where_pilots_may_read_nodes_a_member_of_one_that_is_out_of_service_is_replaced_without_another_word",
        |s| Box::pin(s.power_marked()),
    ),
    (Previous, "a_node_that_was_given_up_comes_back_and_brings_no_member_back", |s| Box::pin(s.power_after_all())),
    (Members(3), "of_a_node_that_stays_dark_nothing_is_given_up_without_proof_and_then_its_member_is_replaced", |s| {
        Box::pin(s.power_never_comes())
    }),
    (Previous, "a_node_that_comes_back_after_all_brings_no_member_back", |s| Box::pin(s.power_after_all())),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
];

const HELM: &[Part] = &[
    (Setup, "helm_install_forms_three_members_in_a_restricted_namespace", |s| Box::pin(s.install())),
    (Setup, "rows_are_written_from_here_on", |s| Box::pin(s.write())),
    (Members(3), "pilots_make_the_roles_as_the_security_page_says", |s| Box::pin(s.roles())),
    (Members(3), "the_databases_metrics_stand_beside_the_pilots", |s| Box::pin(s.metrics())),
    (Members(3), "renewed_certificates_reach_every_database_without_a_restart", |s| Box::pin(s.renew())),
    (Members(3), "helm_test_hears_a_pilot_and_its_coordinator", |s| Box::pin(s.helm_test())),
    (Members(3), "a_fourth_member_joins_by_scaling_the_document", |s| Box::pin(s.scale_document(4))),
    (Members(4), "helm_upgrade_changes_the_policy_and_no_size_and_no_pod", |s| Box::pin(s.upgrade())),
    (Previous, "helm_rollback_to_the_revision_of_three_takes_the_policy_back_and_no_member", |s| {
        Box::pin(s.rollback())
    }),
    (Members(4), "a_set_made_anew_for_larger_volumes_has_the_same_pods_and_is_helms_again", |s| {
        Box::pin(s.larger_volumes())
    }),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
    (Members(4), "helm_uninstall_leaves_claims_keys_lease_and_record", |s| Box::pin(s.uninstall())),
    (Previous, "installed_again_for_three_the_same_four_members_return_with_every_row", |s| {
        Box::pin(s.install_again())
    }),
    (Previous, "removed_as_the_documentation_says_nothing_of_the_release_is_left", |s| Box::pin(s.clear())),
];

const MANIFEST: &[Part] = &[
    (Setup, "three_members_form_one_after_the_other_in_a_restricted_namespace", |s| Box::pin(s.form())),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(s.write())),
    (Members(3), "the_narrow_role_is_enough_and_allows_nothing_else", |s| Box::pin(s.rights())),
    (Members(3), "a_fourth_member_joins_by_kubectl_scale", |s| Box::pin(s.scale(4))),
    (Members(4), "the_fourth_leaves_by_kubectl_scale_its_identity_retired_and_its_claim_marked", |s| {
        Box::pin(s.scale(3))
    }),
    (Members(3), "a_record_and_a_lease_that_somebody_deletes_are_written_anew_as_the_same_clusters", |s| {
        Box::pin(s.deleted_record())
    }),
    (Members(3), "a_deleted_pod_returns_as_the_same_member_at_a_new_address_and_names_a_right_that_was_taken", |s| {
        Box::pin(s.missing_right())
    }),
    (Members(3), "the_coordinators_container_killed_is_replaced_at_a_higher_epoch_and_no_database_notices", |s| {
        Box::pin(s.kill_coordinator())
    }),
    (Members(3), "a_fourth_member_joins_again", |s| Box::pin(s.scale(4))),
    (
        Members(4),
        "pilots_take_another_image_in_place_while_a_member_leaves_and_one_that_cannot_be_had_costs_one_pilot",
        |s| Box::pin(s.upgrade_pilots()),
    ),
    (Members(3), "rollout_restart_makes_every_pod_anew_one_at_a_time", |s| Box::pin(s.roll())),
    (Members(3), "a_template_with_which_nothing_runs_costs_one_member_and_the_one_before_heals_it", |s| {
        Box::pin(s.bad_templates())
    }),
    (Members(3), "a_scale_in_below_the_bounds_is_undone_and_the_member_returns", |s| Box::pin(s.refused_scale_in())),
    (Members(3), "a_deleted_claim_is_told_and_its_member_replaced_once_a_person_approves_it", |s| {
        Box::pin(s.lost_claim())
    }),
    (Members(3), "a_member_that_was_away_for_too_long_is_held_and_starts_as_it_is_once_a_person_approves_that", |s| {
        Box::pin(s.outlived_and_started())
    }),
    (Members(3), "a_member_that_was_away_for_too_long_is_held_and_replaced_once_a_person_approves_it", |s| {
        Box::pin(s.outlived())
    }),
    (Check, "nothing_a_pilot_asked_for_was_forbidden", |s| Box::pin(s.nothing_forbidden())),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(s.all_rows())),
    (Members(3), "volumes_whose_record_is_gone_start_when_a_person_says_that_they_are_no_copies", |s| {
        Box::pin(s.restored_volumes())
    }),
    (Members(3), "removed_as_the_documentation_says_nothing_of_the_cluster_is_left", |s| Box::pin(s.pages_to_remove())),
];

/// The names of all tests of Cassandra.
pub(crate) fn test_names() -> Vec<String> {
    let others = [backup::NAME, cli::NAME, maintenance::NAME].map(str::to_owned);
    LINES.iter().map(|line| test_name(line.name)).chain(others).collect()
}

fn test_name(line: &str) -> String {
    format!("cassandra-{line}")
}

/// The selected tests. The selected lines of [`SHARED`] become one test, which comes last.
pub(crate) fn trials(harness: &Harness) -> Vec<Trial> {
    let mut trials = Vec::new();
    trials.extend(script(
        harness,
        backup::NAME,
        &backup::VARIABLES,
        backup::destroyed_cluster_comes_back_from_its_backup,
    ));
    trials.extend(script(
        harness,
        cli::NAME,
        &cli::VARIABLES,
        cli::quick_start_cluster_is_inspected_and_its_dead_node_replaced,
    ));
    trials.extend(maintenance::trial(harness));
    let mut shared = Vec::new();
    for line in LINES {
        let parts = runner::select(line.parts, &harness.texts(&test_name(line.name)));
        if parts.is_empty() {
            continue;
        }
        let alone = trial(vec![(line, parts.clone())]);
        if !SHARED.contains(&line.name) || harness.arguments.list || harness.arguments.is_filtered_out(&alone) {
            trials.push(alone);
        } else {
            shared.push((line, parts));
        }
    }
    if !shared.is_empty() {
        trials.push(trial(shared));
    }
    trials
}

/// A test that has no scenarios and fails by panicking, if it is selected.
fn script(harness: &Harness, name: &'static str, variables: &'static [&'static str], body: fn()) -> Option<Trial> {
    if !harness.texts(name).contains(&"") {
        return None;
    }
    Some(Trial::ignorable_test(name, move || {
        if let Some(missing) = variables.iter().find(|name| std::env::var_os(name).is_none()) {
            return Ok(harness::skip(1, &format!("real Kubernetes, {name}"), &format!("needs {missing}")));
        }
        body();
        Ok(Completion::Completed)
    }))
}

/// The test that runs these scenarios of these lines on one cluster.
fn trial(lines: Vec<(&'static Line, Vec<Part>)>) -> Trial {
    let names: Vec<&str> = lines.iter().map(|(line, _)| line.name).collect();
    let name = names.join("-");
    Trial::ignorable_test(test_name(&name), move || run_lines(&name, lines))
}

fn run_lines(name: &str, lines: Vec<(&Line, Vec<Part>)>) -> Result<Completion, Failed> {
    let is_shared = lines.iter().any(|(line, _)| SHARED.contains(&line.name));
    let images = needs();
    let mut summary = Summary::default();
    let mut runnable: Vec<Part> = Vec::new();
    for (line, parts) in lines {
        match images.as_ref().map_err(String::clone).and_then(|_| (line.needs)()) {
            Ok(()) => runnable.extend(parts),
            Err(missing) => {
                summary::skipped(parts.len(), &format!("real Kubernetes, {}", test_name(line.name)), &missing);
                summary.skipped += parts.len();
            }
        }
    }
    if is_shared {
        runnable = merge(runnable.into_iter());
    }
    if let Ok(images) = images
        && !runnable.is_empty()
    {
        run(name, &runnable, &images, is_shared, &mut summary)?;
    }
    harness::conclude(&summary)
}

/// Joins the scenarios of several lines into one list, with one setup and one [`ENDING`].
fn merge(parts: impl Iterator<Item = Part>) -> Vec<Part> {
    let mut listed = BTreeSet::new();
    let runs_once = |(needs, name, _): &Part| *needs == Setup || ENDING.contains(name);
    let mut merged: Vec<Part> = parts.filter(|part| !runs_once(part) || listed.insert(part.1)).collect();
    merged.sort_by_key(|(_, name, _)| ENDING.iter().position(|last| last == name));
    merged
}

/// What must be at hand, or the way to it.
fn needs() -> Result<Images, String> {
    let named = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    if named("KUBECONFIG").is_none() {
        return Err("needs a Kubernetes: set KUBECONFIG".to_owned());
    }
    // No cluster that merely happens to be configured is touched.
    let pilot = named("PILOT_E2E_PILOT_IMAGE").ok_or(
        "needs an image of the pilot: set PILOT_E2E_PILOT_IMAGE (docs/start/cli-and-image.md tells how to make one)",
    )?;
    kubectl(&["version", "--request-timeout=10s"], None)
        .map_err(|error| format!("needs kubectl and a cluster that answers: {error}"))?;
    Ok(Images {
        pilot,
        next_pilot: named("PILOT_E2E_NEXT_PILOT_IMAGE"),
        cassandra: named("PILOT_E2E_CASSANDRA_IMAGE").unwrap_or_else(|| "cassandra:5.0".to_owned()),
    })
}

/// Runs these scenarios in a new namespace.
fn run(name: &str, parts: &[Part], images: &Images, is_shared: bool, summary: &mut Summary) -> Result<(), String> {
    if let Ok(command) = std::env::var("PILOT_E2E_LOAD_IMAGES") {
        let failed = |why: String| format!("PILOT_E2E_LOAD_IMAGES: {command}: {why}");
        let status = Command::new("sh").args(["-c", &command]).status().map_err(|error| failed(error.to_string()))?;
        story::must(status.success(), failed(status.to_string()))?;
    }
    let runtime = tokio::runtime::Runtime::new().map_err(|error| format!("no runtime: {error}"))?;
    let seconds = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).map_or(0, |d| d.as_secs());
    let namespace = format!("pilot-{name}-{seconds}");
    let cluster = Cluster::open(&namespace)?;
    println!("\nrunning {} stories on Kubernetes, {name}, in namespace {namespace}", parts.len());
    let (passed, second) = runtime.block_on(async {
        let mut story = Story::begin(cluster, images.clone(), is_shared)?;
        let passed = runner::run(&format!("kubernetes::{name}"), &mut story, parts, summary).await;
        println!("\n{}", story.evidence.render());
        Ok::<_, String>((passed, story.second.as_ref().map(|second| second.cluster.namespace.clone())))
    })?;
    if is_shared
        && !passed
        && let Err(error) = target::restore_nodes()
    {
        println!("the nodes were not restored: {error}");
    }
    if std::env::var_os("PILOT_E2E_KEEP").is_none() {
        for namespace in second.iter().chain([&namespace]) {
            remove_namespace(namespace);
        }
    }
    Ok(())
}

fn remove_namespace(namespace: &str) {
    // Pods are not waited for as long as they may drain: nothing in them is needed any more.
    for arguments in [
        &["--namespace", namespace, "delete", "statefulset,pod", "--all", "--grace-period=1", "--timeout=120s"][..],
        &["delete", "namespace", namespace, "--timeout=180s"][..],
    ] {
        if let Err(error) = kubectl(arguments, None) {
            println!("namespace {namespace} was not removed: {error}");
        }
    }
}
