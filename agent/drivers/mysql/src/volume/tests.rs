use super::*;
use driver_core::testing::Pod;
use std::fs;

const DATA: [&str; 4] = [DICTIONARY, "ibdata1", "shop/orders.ibd", "binlog.000001"];

/// Runs a test with `datadir` at the top of the volume, and below it.
fn in_each_place(test: impl Fn(&Pod, &Files)) {
    for data in ["", "data"] {
        let pod = Pod::new();
        let data_dir = driver_core::member::data_directory(&pod.volume, data);
        fs::write(pod.at("pilot/state.json"), "{}").unwrap();
        test(&pod, &Files { root: pod.volume.clone(), data_dir });
    }
}

fn stage(files: &Files, kind: &str) -> String {
    let data = files.staging_dir(kind).join("data");
    fs::create_dir_all(data.join("shop")).unwrap();
    for name in DATA {
        fs::write(data.join(name), name).unwrap();
    }
    let member = new_member_id();
    files.mark_staged(kind, &Staged::new(member.clone(), "8.4.2".to_owned())).unwrap();
    member
}

#[test]
fn staged_data_and_notes_are_an_empty_volume() {
    in_each_place(|_, files| {
        let member = stage(files, JOIN);
        files.begin_member(&member).unwrap();
        assert_eq!(files.state(Some(&identity(&member))), VolumeState::Empty);
    });
}

#[test]
fn staged_data_is_installed_once_and_never_over_a_member() {
    in_each_place(|_, files| {
        assert!(files.install(FORM).is_err());
        let member = stage(files, FORM);
        files.install(FORM).unwrap();
        files.install(FORM).unwrap();
        assert_eq!(files.state(Some(&identity("other"))), VolumeState::Holds(identity(&member)));
        stage(files, JOIN);
        assert!(files.install(JOIN).unwrap_err().to_string().contains("in the way"));
    });
}

#[test]
fn interrupted_install_is_not_started_on_and_resumes() {
    in_each_place(|_, files| {
        let member = stage(files, JOIN);
        files.begin_member(&member).unwrap();
        fs::create_dir_all(&files.data_dir).unwrap();
        fs::rename(files.staging_dir(JOIN).join("data/shop"), files.data_dir.join("shop")).unwrap();
        assert!(!files.has_data().unwrap());
        assert_eq!(files.state(None), VolumeState::Holds(identity(&member)));
        files.install(JOIN).unwrap();
        for name in DATA {
            assert_eq!(fs::read_to_string(files.data_dir.join(name)).unwrap(), name);
        }
    });
}

#[test]
fn data_is_moved_aside_with_its_logs_and_notes_where_innodb_does_not_search() {
    in_each_place(|pod, files| {
        stage(files, FORM);
        files.install(FORM).unwrap();
        files.write_note(PROMISE, "3").unwrap();
        let (target, place) = if files.is_whole_volume() { (".retired/old", "") } else { ("retired/old", "data") };
        let target = pod.volume.join(target);
        assert_eq!(files.move_aside("old").unwrap(), MovedAside::Moved(target.clone()));
        assert_eq!(files.state(None), VolumeState::Empty);
        assert!(target.join(place).join("binlog.000001").exists());
        assert!(target.join(PROMISE).exists());
        assert!(pod.volume.join("pilot/state.json").exists());
    });
}

#[test]
fn damaged_or_misplaced_data_is_neither_empty_nor_started_on() {
    for path in ["data/shop/orders.ibd", "data/ibdata1", "mysql/mysql.ibd", DICTIONARY] {
        let pod = Pod::new();
        let files = Files { root: pod.volume.clone(), data_dir: pod.volume.join("data") };
        fs::write(pod.at(path), "x").unwrap();
        assert_eq!(files.state(None), VolumeState::HoldsUnknown, "{path}");
        assert!(!files.has_data().unwrap(), "{path}");
        assert!(files.begin_member(&new_member_id()).is_err(), "{path}");
    }
}

#[test]
fn logs_of_a_wiped_member_do_not_reach_the_next() {
    in_each_place(|_, files| {
        fs::create_dir_all(&files.data_dir).unwrap();
        fs::write(files.data_dir.join("binlog.000007"), "x").unwrap();
        assert_eq!(files.state(None), VolumeState::Empty);
        files.begin_member(&new_member_id()).unwrap();
        assert!(!files.data_dir.join("binlog.000007").exists());
    });
}

#[test]
fn database_with_a_name_of_the_pilots_is_refused_before_it_counts_as_staged() {
    in_each_place(|_, files| {
        let data = files.staging_dir("restore").join("data");
        fs::create_dir_all(data.join("pilot")).unwrap();
        fs::write(data.join(DICTIONARY), "x").unwrap();
        let marked = files.mark_staged("restore", &Staged::new(new_member_id(), "8.4.2".to_owned()));
        assert_eq!(marked.is_err(), files.is_whole_volume());
        assert_eq!(files.staged("restore").is_err(), files.is_whole_volume());
    });
}

#[test]
fn tables_in_the_pilots_directory_are_moved_aside_without_its_state() {
    let pod = Pod::new();
    for path in [DICTIONARY, "pilot/crew.ibd", "pilot/pilot.state"] {
        fs::write(pod.at(path), "x").unwrap();
    }
    Files { root: pod.volume.clone(), data_dir: pod.volume.clone() }.move_aside("old").unwrap();
    assert!(pod.volume.join(".retired/old/pilot/crew.ibd").exists());
    assert!(!pod.volume.join("pilot/crew.ibd").exists());
    assert!(pod.volume.join("pilot/pilot.state").exists());
}
