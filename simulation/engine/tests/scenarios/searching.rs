//! What is enumerated or drawn instead of named, seeds that once showed a bug, and bugs that are planted.

use engine::world::database::Kind;
use engine::world::outcome::report;
use engine::world::plan::Plan;
use engine::world::planted::Planted;
use engine::world::run::{Options, minimise, run};
use engine::world::schedule::{Action, Whom};
use summary::sample;

/// Carries out every plan with this action, whatever it is right after.
fn after_every_write(action: &Action) {
    let reached = Plan::all(0, Kind::Ring).expect("every workload ends well when nothing goes wrong");
    let mut count = 0;
    for from in &reached {
        for plan in from.plans().into_iter().filter(|plan| plan.action == *action) {
            count += 1;
            let outcome = plan.run(from);
            assert!(outcome.verdict.is_none(), "{plan}\n{:?}\n{}", outcome.verdict, outcome.story.join("\n"));
            assert!(outcome.excused.is_none(), "{plan}: {:?}", outcome.excused);
        }
    }
    assert!(count >= 50, "{count} writes in all workloads");
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f17_f18_f19_a_coordinator_killed_after_any_of_its_writes_is_carried_on_by_the_next() {
    after_every_write(&Action::KillAgent(Whom::Writer));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f19_reads_that_stand_still_from_any_write_on_undo_nothing_and_make_nothing_again() {
    after_every_write(&Action::StaleReads(Whom::Writer, 60_000));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn f53_whatever_write_is_done_and_its_answer_lost_is_found_done_and_not_done_twice() {
    after_every_write(&Action::LoseReply(Whom::Writer));
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn the_same_seed_gives_the_same_run() {
    for seed in sample(1, [0, 7]) {
        assert_eq!(run(Options::swarm(seed)).hash, run(Options::swarm(seed)).hash);
    }
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn a_swarm_of_faults_breaks_no_rule() {
    for seed in sample(1, 1_000..1_020) {
        let options = Options::swarm(seed);
        let outcome = run(options.clone());
        if outcome.verdict.is_some() {
            let (smaller, outcome) = minimise(&options, 10);
            panic!("{}", report(&smaller, &outcome, 60));
        }
    }
}

/// Seeds that once showed a bug, with what was wrong then. They stay.
const MENDED: &[(u64, &str)] = &[
    (1003, "a Lease that somebody emptied was taken like one given back: two might change membership"),
    (1015, "the roster counted pilots that had never joined; data of a join given up half-way blocked its ordinal"),
    (1033, "a member that had left was started again and again, and its leave never ended"),
    (1037, "an epoch that somebody erased from the Lease was taken a second time"),
    (2000, "of a size that is not allowed a part was carried out, and the rest was down meanwhile"),
    (2011, "a pod made again started an identity in the moment it was retired"),
    (3095, "a joiner that came to own data as its pod was scaled away was waited for for ever"),
    (3096, "two members beyond the size, both without pods, waited for each other to serve"),
    (3113, "as 3095, with a short grace"),
    (20123, "a coordinator's life that had not been heard of was held silent by the silence of the one before"),
    (20154, "as 20123, by a pilot that had only just started"),
    (5345, "data of a join given up before its identity was heard blocked its ordinal for ever"),
    (440, "data of a join given up on a claim that a member had left before blocked its ordinal for ever"),
    (20535, "a restart not begun waited for a member beyond the size that had no pod, and kept it from leaving"),
];

/// The families of faults that were drawn when the first of them were found: such a run is the one of then.
const FIRST: [&str; 11] =
    ["kill", "pause", "cut", "outage", "fates", "held", "lease", "wall", "scale", "delete", "database"];
/// Likewise later.
const SECOND: [&str; 13] = [
    "kill", "pause", "cut", "outage", "fates", "held", "lease", "wall", "scale", "delete", "database", "memory",
    "template",
];

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn seeds_that_once_showed_a_bug_show_none() {
    for (seed, bug) in sample(1, MENDED) {
        let families = if (1_000..20_000).contains(seed) { &FIRST[..] } else { &SECOND[..] };
        let options = Options { budget: None, ..Options::swarm_of(*seed, families) };
        let outcome = run(options.clone());
        assert!(outcome.verdict.is_none(), "{bug}\n{}", report(&options, &outcome, 60));
    }
}

/// Seeds of later runs, as `simulate` drew them then, with what was wrong.
const MENDED_SINCE: &[(u64, &str)] = &[
    (
        3_051_690_345,
        "the judge's: who forgot a promise, the Lease deleted since, was held to a record that its front end did not show yet",
    ),
    (
        3_364_978_812,
        "a size raised for one that left fell when it had left, and took the pods of three of five with it",
    ),
    (
        3_656_970_575,
        "a joiner took data from a member whose pod was scaled away: the join waited for it, its leave for the join",
    ),
    (
        4_133_399_345,
        "the judge's: who read the record of a front end that lagged, and the Lease when it did no more, counted by the older roster",
    ),
    (
        1_795_848_150_000_636,
        "the judge's: a joiner that was ended before anybody heard that it had joined was counted among the copies",
    ),
];

/// Likewise of clusters that had been there for long.
const MENDED_STANDING: &[(u64, &str)] = &[
    (
        1_795_849_568_000_139,
        "the model's: a leaver handed its part over although another had lost its disk, which it could not write to",
    ),
    (
        1_795_869_570_000_597,
        "a leaver that came up again was told to end and to return: its peers held gone who served for a moment",
    ),
    (
        1_795_849_625_000_544,
        "killed while it announced that it had left, it was told to end for good as it came up again",
    ),
];

/// Likewise of clusters whose user sets other versions of the database.
const MENDED_UPGRADED: &[(u64, &str)] = &[
    (7_010, "a new pod waited for the roll, and the roll for it: the budget counted it as away"),
    (
        1_797_532_508_000_234,
        "the model's: a budget that kept pods that are not ready kept several with an image that did not fit",
    ),
    (1_797_532_508_000_655, "the same, with a leave under way"),
];

/// Likewise of whatever `simulate` draws.
const MENDED_DRAWN: &[(u64, &str)] = &[
    (
        2_109_755_691,
        "a join that nobody had seen begin stayed open, as most members were lost or scaled away and could not say so",
    ),
    (23_000_108, "a new pod of a template with which databases hang was let join after that had been mended"),
    (23_000_163, "a member that hung under an open leave was not made anew, as another one was away"),
    (23_001_334, "the only member hung, and a join that waited for it kept it from being made anew"),
    (77_142, "new pods waited for the roll to their release, and a budget that counted them as away kept it back"),
    (77_277, "of four pilots one was deaf and one had no image: no majority was there to give it another"),
    (
        77_599,
        "who had just joined, with an older copy of its pilot's memory, was taken for who was there before and moved aside",
    ),
    (
        77_637,
        "a pilot was given another image and the old one again before its kubelet had seen it, and was waited for",
    ),
    (374_247_618, "the judge's: a node that was cut off while there was no master was taken to be well"),
    (2_990_732_936, "the judge's: eleven that had all to join, and to be rolled after that, had the time of none"),
    (1_889_722_131, "who had left, with an older copy of its pilot's memory, was wanted again and never let in"),
    (1_797_766_525_004_325, "the judge's: pilots that got another image one after the other were taken to be at rest"),
    (
        3_021_922_102,
        "a member that heard nobody went on to the next major version, while another was two behind and could not follow",
    ),
    (
        5_000_799,
        "a member that went on to the next major version waited to hear members whose pods only it could bring back",
    ),
    (5_011_287, "a node that was not heard when its leave was closed was never told to end, and did not join again"),
    (
        5_011_773,
        "who left could not hand over to members whose pods had ended before their turn, for as long as its grace was",
    ),
    (3_956_396_386, "who had left and was wanted again was not told to end, as its pilot had lost its memory"),
    (
        7_000_269,
        "of several that were scaled away one had ended early, and the others waited for it until their grace was over",
    ),
    (7_000_543, "a document's smaller size ended a pod just as another member went, and with it the majority"),
    (7_100_157, "a leaver was brought back, and another beyond the size had ended meanwhile: it waited for that one"),
    (
        7_200_361,
        "a document asked for more in the middle of a roll, whose budget counted the new pod as away, again and again",
    ),
    (9_002_071, "a size was refused to the document and to the set in two sentences, which took turns in the record"),
    (
        10_000_241,
        "the model's: who took a part over and was restarted at once did not say that the one before was gone",
    ),
    (
        10_004_480,
        "a document was content with its size, while a member beyond it could not leave yet: both were told in turns",
    ),
    (11_000_353, "a leave was begun and withdrawn again and again, while another member's data was lost"),
    (12_000_344, "a document took back what the size was refused for in the middle of a roll, many times a second"),
    (12_001_344, "likewise, where it was refused itself"),
    (13_000_306, "the model's: a kubelet that came back did not say that it cannot have a pilot's image"),
    (10_003_966, "the judge's: a pilot read that its pod ends before its kubelet did"),
    (4_154_497_519, "the judge's: a cluster was held to be at rest while a write was on its way"),
    (15_000_917, "a lost member's part was taken over by a version that the others could not follow"),
    (3_578_379_186, "a node that had left was cut off, got a vote as it came back, and ended with it"),
    (1_056_395_362, "all members hung, so that nobody was left to say of any that it was down: none was made anew"),
    (3_227_103_785, "a node was evicted in the second in which its pilot could not tell that some data was not served"),
    (2_719_104_716, "the judge's: a cluster whose budget was still to be corrected was taken to be at rest"),
    (
        1_798_249_246_003_207,
        "the judge's: no time was allowed for a deleted set's pod that serves on and keeps the next from being made",
    ),
];

/// Likewise of clusters that lose disks.
const MENDED_LOSING: &[(u64, &str)] = &[
    (
        60_000_890,
        "two disks were lost as a new member had taken over from a third, and they were waited for to say that it had",
    ),
    (426_000_152, "one had left, two others lost their disks, and more were waited for to say so than were left"),
    (43_000_611, "as 24000052, with so many disks lost that no majority of the others could be asked"),
    (24_000_003, "a replacement never joined, as the lost member had been leaving"),
    (24_000_052, "a leave was granted and not begun when a disk was lost: neither went on, and nobody was told"),
    (24_000_127, "a leave that had begun broke off again and again for a lost disk that nobody was told of"),
    (
        2_000_599,
        "who was replaced waited for another one that was lost meanwhile, and nobody was told to take that one out of the ring",
    ),
    (16_002_224, "who had left started again by the word of a record from before its leave"),
    (16_001_217, "a replacement whose pilot had lost its memory began to join as somebody else"),
    (16_001_464, "as 16001217"),
    (16_001_679, "a pilot that was shown the claim before its own never read it again, and nobody let it in"),
    (
        17_000_344,
        "a leaver whose pod was made anew was held, since it was to leave, and not told to leave, since it was needed",
    ),
    (
        22_000_023,
        "a lost member that was taken out of the ring came back with a joiner that knew it, and nobody was told",
    ),
    (
        30_801,
        "a joiner that had come to own data as its pod went was a member to one of three only, as another had lost its disk",
    ),
];

/// Likewise with faults that are rarer than the others.
const MENDED_RARER: &[(u64, &str)] = &[
    (420_000_129, "a front end that lagged showed a pod that had been made anew meanwhile, and was believed"),
    (425_000_715, "a joiner that had forgotten its operation was started through an address that nobody had any more"),
    (
        425_000_724,
        "the judge's: who came up again unheard, killed as it announced that it had left, was held to own its part",
    ),
    (
        8_001_247,
        "the judge's: a join that stood still in a pod deleted by force, and was given up, counted as one under way",
    ),
    (425_001_491, "the judge's: a pod that nobody had begun yet was of a template with which databases hang"),
];

/// Likewise of what `simulate` draws since some of its runs have those.
const MENDED_OF_SEED: &[(u64, &str)] = &[
    (
        31_002_250,
        "a lost member was replaced in a pod of a template with which databases hang, although that had been mended",
    ),
    (31_003_361, "likewise of two, one after the other"),
    (31_003_672, "the judge's: a coordinator that had lost its memory had promised itself before it knew its claim"),
    (
        30_000_004,
        "a pilot was shown the claim before its own as it was born, and did not ask again once its database ran: its member stood on a claim that was gone",
    ),
    (
        36_101_748,
        "the judge's: where all that were left hung, and the others were not heard, somebody had to say that nothing is lost with one of them",
    ),
    (34_000_612, "the judge's: two nodes marked as out of service were no word for the loss of both"),
    (34_000_687, "the judge's: whose database hung for half a minute counted as one that serves"),
    (1_380_418_439, "the model's: a repair waited for a member that had left"),
    (
        2_685_232_387,
        "a joiner that had come to own data was scaled away, and one of the two who were left had never heard of it",
    ),
    (2_685_232_897, "the data in a pod that had left kept a member from the next version"),
    (51_005_132, "an older copy of a pilot's memory made the start permission out to who had left, and not to who ran"),
    (
        52_001_280,
        "a lost member was replaced with a version that skipped one: the version that all others ran counted as its own",
    ),
    (
        52_004_968,
        "a joiner on a node that had been cut off ended its join after that was given up, and a member was restarted beside it",
    ),
    (52_003_389, "the judge's: members that join need writes"),
    (53_002_480, "the judge's: a node is out of service for whatever operation follows"),
    (50_004_699, "the schedule's: the second half of a fault came when all was healed"),
    (5_046, "people were told that a member was away when it was back, as an answer of the API had been lost before"),
    (2_531_213_921, "a member whose pilot had forgotten that it joined was started at addresses of before for ever"),
    (1_798_013_621_022_436, "a replacement was begun once more although the one before it had come to own the data"),
    (237_997_799, "a replacement that had come to own the data waited for one who waited to be replaced"),
    (
        237_998_203,
        "a new coordinator needed twenty seconds to learn on which nodes volumes are, and wrote that while all was at rest",
    ),
    (
        600_010_670,
        "a member became one as its pod ended, and did not count when another one was let leave: of two that did, the one that was held could not be vouched for by more than half",
    ),
    (
        600_014_257,
        "the judge's: who joined and had been stopped for a minute served, as nobody counts for how long it is away",
    ),
    (1_798_083_868_000_910, "in a pod that was deleted by force as it ended, a member that had left was started again"),
    (
        1_798_096_738_000_775,
        "the judge's: before there is a record nobody is a member, and two may each hold that they may make it",
    ),
    (132_993_955, "who was let leave was held for ever when the disks of all others were lost"),
    (
        1_798_103_143_011_655,
        "the judge's: a database that hangs has ten minutes, also where that was excused for a moment",
    ),
    (4_125_315_831, "the judge's: it forgot on whose node a lost disk was, which is kept of members only"),
    (
        2_708_195_515,
        "a joiner that lost its disk right after it had joined began to join anew, and was recorded as who it had been",
    ),
    (1_666_530_562, "the pilot of a member that hung kept its image for as long as others were on their way back"),
    (
        6_660_200,
        "a claim whose join had been given up after it had begun was refused for ever once its pilot had lost its memory",
    ),
    (160_091_947, "a join was given up while the order to begin it was on its way, and another member left beside it"),
    (
        928_645_281,
        "a pilot that next to nothing reached took the Lease again and again, each time just before those could who heard each other",
    ),
    (
        1_341_533_551,
        "a pilot without its memory had the launcher's permission made out to nobody, and then neither knew who lay there",
    ),
];

/// Likewise of runs with two hours of faults, where more of them meet in one cluster.
const MENDED_LONG: &[(u64, &str)] = &[
    (
        21,
        "a member that had joined and ended in order was told to move its data aside and to join once more, as its pilot had got an older copy of its memory",
    ),
    (204, "whose join had been given up was refused for ever when its pilot had lost its memory"),
    (
        891,
        "the judge's: what a coordinator had promised itself was forgotten with it while a write of its own was under way",
    ),
];

/// Likewise on Elasticsearch.
const MENDED_ELASTICSEARCH: &[(u64, &str)] = &[
    (
        42_000_018,
        "a node that had left came up once more when only its exclusion from the vote had been cleared, and kept a vote",
    ),
    (60_001_071, "the judge's: a pilot that had died in a pod that ended was counted as one that decides"),
    (60_000_848, "whoever might have said that a joiner owned data had been scaled away with it, and was waited for"),
];

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn seeds_that_showed_a_bug_since_show_none() {
    let since = MENDED_SINCE.iter().map(|(seed, fault)| (Options::either(*seed), fault));
    let standing = MENDED_STANDING.iter().map(|(seed, fault)| (Options::standing(*seed), fault));
    let upgraded = MENDED_UPGRADED.iter().map(|(seed, fault)| (Options::upgraded(*seed), fault));
    let drawn = MENDED_DRAWN.iter().map(|(seed, fault)| (Options::drawn(*seed), fault));
    let losing = MENDED_LOSING.iter().map(|(seed, fault)| (Options::losing(*seed), fault));
    let searched = MENDED_ELASTICSEARCH.iter().map(|(seed, fault)| (Options::elasticsearch(*seed), fault));
    let rarer = MENDED_RARER.iter().map(|(seed, fault)| (Options::drawn(*seed).with_rarer_faults(), fault));
    let long = MENDED_LONG.iter().map(|(seed, fault)| (Options::long(*seed, 120 * 60_000), fault));
    let of_seed = MENDED_OF_SEED.iter().map(|(seed, fault)| (Options::in_one_set(*seed), fault));
    for (options, fault) in of_seed
        .chain(long)
        .chain(rarer)
        .chain(since)
        .chain(standing)
        .chain(upgraded)
        .chain(drawn)
        .chain(losing)
        .chain(searched)
    {
        assert_eq!(options.tombstones, None, "{}", options.seed);
        let outcome = run(options.clone());
        assert!(outcome.verdict.is_none(), "{fault}\n{}", report(&options, &outcome, 60));
    }
}

/// Those that take more than a few runs are the shard's: `simulate --planted`.
#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn planted_bugs_are_found() {
    let slow = [
        Planted::ErrorIsAbsence,
        Planted::RetiredIsEmpty,
        Planted::BlindEviction,
        Planted::LeavingIsGone,
        Planted::SilentByOne,
        Planted::CopiesUnread,
        Planted::OrderedOnce,
        Planted::LeaveForgotten,
        Planted::LeaveUnasked,
    ];
    let mut unfound = Vec::new();
    for bug in Planted::ALL.into_iter().filter(|bug| !slow.contains(bug)) {
        let shows = |seed: &u64| {
            let outcome = run(bug.options(*seed));
            // Only a second run shows that the first was not made of its seed alone.
            outcome.verdict.as_ref().is_some_and(|(rule, _)| bug.is_the_cause(*seed, *rule))
                || (bug == Planted::HashOrder && run(bug.options(*seed)).hash != outcome.hash)
        };
        if !(0..30).any(|seed| shows(&seed)) {
            unfound.push(bug);
        }
    }
    assert!(unfound.is_empty(), "{unfound:?} were not found in 30 seeds");
}

#[test]
#[ignore = "slow: cargo e2e --shard scenarios"]
fn rollout_of_several_members_is_no_excess_of_writes() {
    let options = Options::of_seed(2_128_518_890);
    let outcome = run(options.clone());
    assert!(outcome.verdict.is_none(), "{}", report(&options, &outcome, 60));
}
