CREATE EXTENSION citext;
GRANT ALL ON SCHEMA public TO clerk;
SET ROLE clerk;
CREATE SCHEMA "odd ""name";
CREATE TYPE mood AS ENUM ('low', 'high');
CREATE DOMAIN positive AS numeric CHECK (VALUE > 0);
CREATE TABLE orders (id bigserial PRIMARY KEY, key text UNIQUE, amount positive, doubled numeric GENERATED ALWAYS AS (amount * 2) STORED);
CREATE TABLE audit (key text, at timestamptz DEFAULT clock_timestamp());
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.audit VALUES (NEW.key); RETURN NEW; END';
CREATE TRIGGER note AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO orders (key, amount) SELECT 'seed' || n, n FROM generate_series(1, 2000) n;
CREATE TABLE totals (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, first bigint REFERENCES orders, count int, large text);
INSERT INTO totals (first, count, large) SELECT 1, 0, string_agg(md5(n::text), '') FROM generate_series(1, 900) n;
CREATE TABLE "odd ""name"."values; --" AS SELECT n, random() * 1e-300 AS tiny, 'NaN'::real AS nan, now() - n * interval '1.5 days' AS at,
    n * interval '-1 month 1.000001 s' AS span, sha256(n::text::bytea) AS bytes, jsonb_build_object('a', ARRAY[n, NULL]) AS document,
    'high'::mood AS mood, E'tab\t\\ "ü"\n'::citext AS system_user, int4range(n, NULL) AS range, n::money AS price, point(n, 0.1) AS spot
    FROM generate_series(1, 300) n;
ALTER TABLE "odd ""name"."values; --" ADD PRIMARY KEY (n);
CREATE TABLE events (id serial PRIMARY KEY) PARTITION BY HASH (id);
CREATE TABLE events_0 PARTITION OF events FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE events_1 PARTITION OF events FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE TABLE documents AS SELECT 0 AS count, '{}'::json AS body;
ALTER TABLE documents REPLICA IDENTITY FULL;
CREATE TABLE deferred (count int PRIMARY KEY DEFERRABLE);
INSERT INTO deferred VALUES (0);
CREATE TABLE nothing ();
INSERT INTO nothing DEFAULT VALUES;
ALTER TABLE totals ENABLE ROW LEVEL SECURITY;
CREATE POLICY small ON totals USING (count < 5);
CREATE SEQUENCE unused START 77;
CREATE VIEW recent AS SELECT o.key FROM orders o JOIN totals t ON t.first = o.id;
CREATE MATERIALIZED VIEW summary AS SELECT count(*) FROM orders;
CREATE INDEX ON orders (lower(key)) WHERE amount > 5;
GRANT SELECT ON recent TO readers;
COMMENT ON TABLE orders IS 'it''s here';
