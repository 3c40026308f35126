use super::*;
use driver_core::testing::Pod;
use election::Term;
use std::fs;

fn stage(pod: &Pod, kind: &str, major: &str) {
    fs::write(pod.at(&format!("staged/{kind}/data/PG_VERSION")), major).unwrap();
}

/// A volume with the data of a founder on timeline 3.
fn founded(pod: &Pod) -> (Files, DatabaseIdentity) {
    let files = Files::new(&pod.volume, "18/docker");
    let staged = Staged::new(Term(3), "18.6");
    stage(pod, FORM, "18\n");
    files.mark_staged(FORM, &staged).unwrap();
    files.install(FORM).unwrap();
    (files, identity(staged.id))
}

#[test]
fn repeated_installation_keeps_the_promise() {
    let pod = Pod::new();
    let (files, own) = founded(&pod);
    let mut memory = files.pilot_memory().unwrap();
    assert_eq!(memory.promised, Term(3));
    assert_eq!(own, identity(memory.id));
    memory.promised = Term(5);
    files.write_pilot_memory(&memory).unwrap();
    files.install(FORM).unwrap();
    assert_eq!(files.pilot_memory().unwrap(), memory);
    assert_eq!(files.state(None), VolumeState::Holds(own));
}

#[test]
fn staged_data_never_replaces_a_members() {
    let pod = Pod::new();
    let (files, own) = founded(&pod);
    stage(&pod, "restore", "17");
    files.mark_staged("restore", &Staged::new(Term(9), "17.10")).unwrap();
    assert!(files.install("restore").is_err());
    files.move_aside(own.as_str()).unwrap();
    assert_eq!(files.state(Some(&own)), VolumeState::Empty);
    files.install("restore").unwrap();
    assert_eq!(files.major().unwrap(), Some(17));
    assert_eq!(files.gate_memory().unwrap().term, Term(9));
}

#[test]
fn volume_without_a_state_file_is_replaced_and_keeps_its_data() {
    for name in [voter::MEMBER, voter::GATE, voter::PILOT] {
        let pod = Pod::new();
        let (files, own) = founded(&pod);
        fs::remove_file(pod.at(name)).unwrap();
        assert_eq!(files.state(Some(&own)), VolumeState::Empty, "{name}");
        assert_ne!(identity(files.begin_joiner().unwrap()), own);
        assert!(!files.has_any_data().unwrap());
        let retired = files.volume().entries(&files.retired_dir()).unwrap();
        assert!(retired[0].path.join("docker/PG_VERSION").exists());
    }
}

#[test]
fn member_keeps_its_identity_while_it_is_cloned_but_not_if_its_data_vanishes() {
    let pod = Pod::new();
    let (files, own) = founded(&pod);
    files.discard_data().unwrap();
    assert_eq!(files.state(Some(&own)), VolumeState::Empty);
    let mut memory = files.gate_memory().unwrap();
    memory.intact = false;
    files.write_gate_memory(&memory).unwrap();
    assert_eq!(files.state(Some(&own)), VolumeState::Holds(own));
}

#[test]
fn clone_replaces_data_or_its_absence() {
    let pod = Pod::new();
    let files = Files::new(&pod.volume, "data");
    assert!(files.exchange_data(CLONE).is_err());
    for major in [17_u32, 18] {
        stage(&pod, CLONE, &major.to_string());
        files.exchange_data(CLONE).unwrap();
        assert_eq!(files.major().unwrap(), Some(major));
    }
}

#[test]
fn interrupted_exchange_is_taken_back() {
    let pod = Pod::new();
    let (files, own) = founded(&pod);
    fs::rename(&files.data_dir, pod.at("staged/replaced/data")).unwrap();
    assert_eq!(files.state(Some(&own)), VolumeState::Holds(own));
    files.tidy_staging().unwrap();
    assert!(files.has_data().unwrap());
}

#[test]
fn data_in_another_directory_is_not_an_empty_volume() {
    for path in ["PG_VERSION", "pgdata/PG_VERSION", "18/docker/PG_VERSION", "data/base/5/1259"] {
        let pod = Pod::new();
        let files = Files::new(&pod.volume, "data");
        assert_eq!(files.state(None), VolumeState::Empty);
        fs::write(pod.at(path), "18").unwrap();
        assert_eq!(files.state(None), VolumeState::HoldsUnknown, "{path}");
    }
}
