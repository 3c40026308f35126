CREATE TABLE orders (id bigint AUTO_INCREMENT PRIMARY KEY, label varchar(60) UNIQUE, amount decimal(30, 9) CHECK (amount > 0),
    doubled decimal(31, 9) AS (amount * 2) STORED, FULLTEXT words (label));
CREATE TABLE audit (id int AUTO_INCREMENT PRIMARY KEY INVISIBLE, label text, at timestamp(6) DEFAULT now(6));
CREATE TRIGGER note AFTER INSERT ON orders FOR EACH ROW INSERT INTO audit (label) VALUES (NEW.label);
INSERT INTO orders (label, amount) WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < 1000) SELECT concat('seed', n), n FROM s;
CREATE TABLE totals (first bigint PRIMARY KEY, count int, FOREIGN KEY (first) REFERENCES orders (id) ON DELETE CASCADE);
INSERT INTO totals VALUES (1, 0);
CREATE TABLE `odd ``name; --` (n int PRIMARY KEY, tiny double, rough float, bits bit(9), bytes blob, document json, mood enum('low', 'hoch ü'),
    old varchar(9) CHARACTER SET latin1, born date, span time(3), spot point);
SET sql_mode = '';
INSERT INTO `odd ``name; --` SELECT id, rand() * 1e-300, rand(), id % 500, random_bytes(40), json_object('a', json_array(id, NULL)), 2,
    'é\\\n', '0000-00-00', '-800:00:00.5', point(id, 0.1) FROM orders;
CREATE TABLE events (id int AUTO_INCREMENT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2;
CREATE FUNCTION twice (n int) RETURNS int DETERMINISTIC RETURN n * 2;
CREATE PROCEDURE touch () UPDATE totals SET count = count + 1;
CREATE VIEW recent AS SELECT label, twice(id) AS n FROM orders;
CREATE VIEW latest AS SELECT * FROM recent;
CREATE EVENT yearly ON SCHEDULE EVERY 1 YEAR STARTS '2037-01-01' DO CALL touch();
CREATE TABLE readings (id int PRIMARY KEY, bare json, nested json);
INSERT INTO readings SELECT id, cast(sin(id) * 100 AS json), json_object('a "b": ~', json_array(sin(id) * pow(10, id % 60 - 30), 2e0, -0e0,
    cast(cos(id) AS float), -id, 18446744073709551615, true, NULL, '', '[ü😀\\\n', json_object(), json_array())) FROM orders;
