// Connects to a running member as a member with a pilot would, and writes each difference to the file `problems`.
const fs = require("fs");
const { X509Certificate } = require("crypto");
const env = process.env;
const UNAUTHORIZED = 13;
const MOST_VOTERS = 7;
const SET_DOMAIN = "set the annotation pilotmesh.io/member-domain to what follows the pod's name in rs.conf()";
const problems = [];

function connectAsMember() {
  let uri = `mongodb://${env.MEMBER_HOST}:27017/?directConnection=true&serverSelectionTimeoutMS=10000`;
  if (env.HAS_TLS === "true") {
    fs.writeFileSync(`${env.HOME}/ca.crt`, env.AUTHORITY);
    fs.writeFileSync(`${env.HOME}/own.pem`, `${env.CERTIFICATE}\n${env.CERTIFICATE_KEY}`);
    uri += `&tls=true&tlsCAFile=${env.HOME}/ca.crt&tlsCertificateKeyFile=${env.HOME}/own.pem`;
  }
  return new Mongo(uri);
}

function demandsPasswords(admin) {
  try {
    admin.runCommand({ getCmdLineOpts: 1 });
    return false;
  } catch (error) {
    if (error.code !== UNAUTHORIZED) throw error;
    return true;
  }
}

function logsIn(database, user, password) {
  try {
    database.auth(user, password);
    return true;
  } catch (error) {
    if (error.codeName !== "AuthenticationFailed") throw error;
    return false;
  }
}

// A key file is YAML: one key, or a list of them. White space is no part of a key.
function firstKey() {
  const keys = env.MEMBER_KEY.replace(/#.*|[\s"'[\]|>]/g, "").split(/[-,]/);
  return keys.find(Boolean) ?? "none";
}

function checkHosts(admin) {
  const expected = env.MEMBER_HOSTS.split(" ").map((host) => `${host}:27017`);
  for (const member of admin.runCommand({ replSetGetConfig: 1 }).config.members) {
    if (!member.arbiterOnly && !expected.includes(member.host)) {
      problems.push(`rs.conf() lists ${member.host}, but the pilots expect only this StatefulSet's pods, as in ${expected[0]}: ${SET_DOMAIN}`);
    }
  }
}

// The adoption keeps votes and priorities. The rule is that of the condition TooFewVoters.
function checkVotes(admin) {
  const members = admin.runCommand({ replSetGetConfig: 1 }).config.members.filter((member) => !member.arbiterOnly);
  const voters = members.filter((member) => Number(member.votes) > 0);
  const candidates = voters.filter((member) => Number(member.priority) > 0);
  const tolerated = (count) => Math.floor((Math.min(count, MOST_VOTERS) - 1) / 2);
  const isAlone = voters.length === 1 && members.length > 1;
  if (isAlone || Math.min(tolerated(voters.length), candidates.length - 1) < tolerated(members.length)) {
    problems.push(
      `warning: of ${members.length} members, ${voters.length} can vote and ${candidates.length} can be elected, so the set survives ` +
        "fewer failures than its size promises, and the pilots will raise TooFewVoters: set votes: 1 and priority: 1 with " +
        "rs.reconfig(), for one member at a time",
    );
  }
}

function fingerprints(text) {
  const certificates = text.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  return [...new Set(certificates.map((pem) => new X509Certificate(pem).fingerprint256))].sort().join();
}

function checkCertificates(admin) {
  const tls = admin.runCommand({ getCmdLineOpts: 1 }).parsed.net.tls;
  if (tls.CAFile && fingerprints(fs.readFileSync(tls.CAFile, "utf8")) !== fingerprints(env.AUTHORITY)) {
    problems.push(`ca.crt of --tls-secret replaces ${tls.CAFile}, so other certificates would be admitted: give both the same content`);
  }
  const next = new X509Certificate(env.CERTIFICATE);
  const present = new X509Certificate(fs.readFileSync(tls.certificateKeyFile));
  for (const [entry, name] of (present.subjectAltName ?? "").matchAll(/(?:DNS|IP Address):([^,]+)/g)) {
    if (!next.subjectAltName.split(", ").includes(entry) && !next.checkHost(name)) {
      problems.push(`clients may connect to ${name}, for which --tls-secret is not valid: add that name`);
    }
  }
}

// The pilots leave the password of a user with other roles alone, but grant it their role.
function checkPilotUser(admin) {
  const [user] = admin.runCommand({ usersInfo: env.PILOT_USER }).users;
  const roles = user ? user.roles.map(({ role }) => role) : [];
  if (roles.every((role) => role === "pilotmesh")) return;
  const hasRights = roles.includes("root") || roles.includes("pilotmesh");
  if (!hasRights || !logsIn(connectAsMember().getDB("admin"), env.PILOT_USER, env.PILOT_PASSWORD)) {
    const outcome = hasRights ? "has another password" : "would gain the pilots' rights";
    problems.push(`--credentials-secret names ${env.PILOT_USER}, an account of yours that ${outcome}: name a new one`);
  }
}

function checkMember() {
  let member;
  try {
    member = connectAsMember();
  } catch (error) {
    problems.push(
      `a member with a pilot could not connect to ${env.MEMBER_HOST}:27017 (${error.message.replace(/\s+/g, " ")}): check that the ` +
        `manifest shows the server's port and TLS settings, and that any --tls-secret is from its CA. If the host is wrong, ${SET_DOMAIN}`,
    );
    return;
  }
  const admin = member.getDB("admin");
  const hasPasswords = demandsPasswords(admin);
  if (hasPasswords && env.HAS_LOGIN !== "true") {
    problems.push("the server demands passwords, and would be open to any client under a pilot: write its --keyFile into args");
  } else if (!hasPasswords && env.HAS_LOGIN === "true") {
    problems.push("the server admits clients without a password, which a pilot would lock out: finish turning passwords on first");
  } else if (hasPasswords && !logsIn(member.getDB("local"), "__system", firstKey())) {
    problems.push(`the running members have another key file than Secret ${env.KEY_SECRET}: put their key into it`);
  } else {
    checkHosts(admin);
    checkVotes(admin);
    if (env.HAS_TLS === "true") checkCertificates(admin);
    if (env.PILOT_USER) checkPilotUser(admin);
  }
}

checkMember();
fs.writeFileSync(`${env.HOME}/problems`, problems.map((problem) => `${problem}\n`).join(""));
