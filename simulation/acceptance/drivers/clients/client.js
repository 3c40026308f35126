// Usage: node client.js DRIVER VARIABLE
// Commits the numbers from 0 to 29, one at a time, to the database that the variable names.

// Each connects, and returns a function that commits one number.
const drivers = {
  async pg(url) {
    const { Client } = require("pg");
    const client = new Client({ connectionString: url });
    await client.connect();
    return (n) => client.query({ name: "insert", text: "INSERT INTO numbers VALUES ($1)", values: [n] });
  },
  async postgresjs(url, postgres = require("postgres").default) {
    const database = postgres(url);
    return (n) => database.begin((sql) => sql`INSERT INTO numbers VALUES (${n})`);
  },
  postgresjs3: (url) => drivers.postgresjs(url, require("postgres3")),
  async mysql2(url) {
    const pool = require("mysql2/promise").createPool(url);
    return (n) => pool.execute("INSERT INTO numbers VALUES (?)", [n]);
  },
  async knex(url) {
    const knex = require("knex")({ client: url.startsWith("mysql") ? "mysql2" : "pg", connection: url });
    return (n) => knex.transaction((transaction) => transaction("numbers").insert({ n }));
  },
  async sequelize(url) {
    const { Sequelize } = require("sequelize");
    const database = new Sequelize(url, { logging: false });
    const insert = "INSERT INTO numbers VALUES ($1)";
    return (n) => database.transaction((transaction) => database.query(insert, { bind: [n], transaction }));
  },
  async mongodb(url) {
    const { MongoClient } = require("mongodb");
    const client = await MongoClient.connect(url, { serverSelectionTimeoutMS: 10000 });
    return (n) => client.db().collection("numbers").insertOne({ n });
  },
};

async function main(driver, variable) {
  const commit = await drivers[driver](process.env[variable]);
  for (let n = 0; n < 30; n++) await commit(n);
  process.exit(0);
}

main(...process.argv.slice(2));
