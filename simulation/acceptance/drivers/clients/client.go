// Usage: client DRIVER VARIABLE
// Commits the numbers from 0 to 29, one at a time, to the database that the variable names.
package main

import (
	"context"
	"database/sql"
	"log"
	"os"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

const rows = 30

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func withSQL(driver, url, insert string) {
	database, err := sql.Open(driver, url)
	check(err)
	for n := range rows {
		transaction, err := database.Begin()
		check(err)
		_, err = transaction.Exec(insert, n)
		check(err)
		check(transaction.Commit())
	}
}

func withMongoDB(url string) {
	client, err := mongo.Connect(options.Client().ApplyURI(url).SetServerSelectionTimeout(10 * time.Second))
	check(err)
	numbers := client.Database(os.Getenv("database")).Collection("numbers")
	for n := range rows {
		_, err = numbers.InsertOne(context.Background(), bson.M{"n": n})
		check(err)
	}
}

func main() {
	switch driver, url := os.Args[1], os.Getenv(os.Args[2]); driver {
	case "pgx":
		withSQL("pgx", url, "INSERT INTO numbers VALUES ($1)")
	case "mysql":
		withSQL("mysql", url, "INSERT INTO numbers VALUES (?)")
	case "mongodb":
		withMongoDB(url)
	default:
		log.Fatalf("unknown driver %s", driver)
	}
}
