// An application with pgxpool, database/sql for MySQL, or etcd's client. ../applications.py describes its arguments and output.
package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
)

type line struct {
	Client  int     `json:"client"`
	Key     string  `json:"key"`
	Start   float64 `json:"start"`
	End     float64 `json:"end"`
	Phase   string  `json:"phase,omitempty"`
	Code    string  `json:"code,omitempty"`
	Message string  `json:"message,omitempty"`
}

// An open transaction of either driver. release rolls it back if needed, and returns its connection to the pool.
type transaction struct {
	insert, read, commit func() error
	release              func()
}

type beginner func(key string) (transaction, error)

// connectError marks the failure to get a connection.
type connectError struct{ error }

func (e connectError) Unwrap() error { return e.error }

// markingConnector tells a failed login from a failed BEGIN, because DB.Begin does both.
type markingConnector struct{ driver.Connector }

func (c markingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	connection, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, connectError{err}
	}
	return connection, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func openPostgresql(address string, size int) beginner {
	ctx := context.Background()
	config := must(pgxpool.ParseConfig("postgresql://app@" + address + "/app?sslmode=require"))
	config.ConnConfig.Password = os.Getenv("PASSWORD")
	config.MaxConns = int32(size)
	pool := must(pgxpool.NewWithConfig(ctx, config))
	return func(key string) (transaction, error) {
		connection, err := pool.Acquire(ctx)
		if err != nil {
			return transaction{}, connectError{err}
		}
		tx, err := connection.Begin(ctx)
		if err != nil {
			connection.Release()
			return transaction{}, err
		}
		return transaction{
			insert:  func() error { return errorOf(tx.Exec(ctx, "INSERT INTO t VALUES ($1)", key)) },
			read:    func() error { return errorOf(tx.Exec(ctx, "SELECT k FROM t WHERE k = $1", key)) },
			commit:  func() error { return tx.Commit(ctx) },
			release: func() { tx.Rollback(ctx); connection.Release() },
		}, nil
	}
}

func openMysql(address string, size int) beginner {
	config := must(mysql.ParseDSN("app@tcp(" + address + ")/app?tls=skip-verify"))
	config.Passwd = os.Getenv("PASSWORD")
	pool := sql.OpenDB(markingConnector{must(mysql.NewConnector(config))})
	// By default, it closes all but two of the connections that are returned at the same time.
	pool.SetMaxIdleConns(size)
	return func(key string) (transaction, error) {
		tx, err := pool.Begin()
		if err != nil {
			return transaction{}, err
		}
		return transaction{
			insert:  func() error { return errorOf(tx.Exec("INSERT INTO t VALUES (?)", key)) },
			read:    func() error { return errorOf(tx.Exec("SELECT k FROM t WHERE k = ?", key)) },
			commit:  tx.Commit,
			release: func() { tx.Rollback() },
		}, nil
	}
}

// Each request is a transaction of its own.
func openEtcd(addresses string, _ int) beginner {
	client := must(etcd.New(etcd.Config{
		Endpoints: strings.Split(addresses, ","),
		TLS:       must(transport.TLSInfo{TrustedCAFile: os.Getenv("CA")}.ClientConfig()),
		Username:  os.Getenv("USERNAME"),
		Password:  os.Getenv("PASSWORD"),
	}))
	return func(key string) (transaction, error) {
		return transaction{
			insert:  func() error { return errorOf(client.Put(context.Background(), key, "")) },
			read:    func() error { return errorOf(client.Get(context.Background(), key)) },
			commit:  func() error { return nil },
			release: func() {},
		}, nil
	}
}

// transact returns the last phase that it has reached.
func transact(begin beginner, key string, writes bool, pause time.Duration) (string, error) {
	tx, err := begin(key)
	if _, ok := errors.AsType[connectError](err); ok {
		return "connect", err
	} else if err != nil {
		return "first", err
	}
	defer tx.release()
	first := tx.read
	if writes {
		first = tx.insert
	}
	if err := first(); err != nil {
		return "first", err
	}
	time.Sleep(pause)
	if !writes {
		if err := tx.read(); err != nil {
			return "later", err
		}
	}
	return "commit", tx.commit()
}

func code(err error) string {
	if server, ok := errors.AsType[*pgconn.PgError](err); ok {
		return server.Code
	}
	if server, ok := errors.AsType[*mysql.MySQLError](err); ok {
		state := ""
		if server.SQLState != [5]byte{} {
			state = string(server.SQLState[:])
		}
		return fmt.Sprintf("%s/%d", state, server.Number)
	}
	return ""
}

func now() float64 { return float64(time.Now().UnixMicro()) / 1e6 }

func main() {
	database, address, writes, prefix := os.Args[1], os.Args[2], os.Args[3] == "write", os.Args[4]
	clients := must(strconv.Atoi(os.Args[5]))
	pause := time.Duration(must(strconv.Atoi(os.Args[6]))) * time.Millisecond
	open := map[string]func(string, int) beginner{"postgresql": openPostgresql, "mysql": openMysql, "etcd": openEtcd}
	begin := open[database](address, clients)

	var stop atomic.Bool
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			time.Sleep(pause * time.Duration(client) / time.Duration(clients))
			for number := 0; !stop.Load(); number++ {
				result := line{Client: client, Key: fmt.Sprintf("%s-%d-%d", prefix, client, number), Start: now()}
				phase, err := transact(begin, result.Key, writes, pause)
				result.End = now()
				if err != nil {
					result.Phase, result.Code, result.Message = phase, code(err), err.Error()
				}
				fmt.Printf("%s\n", must(json.Marshal(result)))
				if err != nil {
					time.Sleep(20 * time.Millisecond)
				}
			}
		})
	}
	io.Copy(io.Discard, os.Stdin)
	stop.Store(true)
	running.Wait()
}
