// Only the elected primary listens for HTTP requests, and its standbys idle. A caller looks up the
// primary before each request. A server exits if its session expires.
//
// Flaw: the twin reuses its http.Server for a second term. A closed server returns ErrServerClosed
// immediately, which looks like a normal shutdown, so the primary leads without listening.
package main

import (
	"errors"
	"log"
	"net/http"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

func newServer() *http.Server {
	return &http.Server{Addr: ":7000", ReadTimeout: 5 * time.Second,
		Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
}

func lead(server *http.Server, disconnected <-chan struct{}) {
	log.Print("became primary")
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-disconnected
	server.Close()
	<-stopped
	log.Print("became standby")
}

func serve() {
	disconnected := make(chan struct{}, 1)
	conn := app.Connect(func(event zk.Event) {
		if event.State == zk.StateExpired {
			log.Fatal("session expired")
		}
		if event.State == zk.StateDisconnected && len(disconnected) == 0 {
			disconnected <- struct{}{}
		}
	})
	server := newServer()
	for ; ; time.Sleep(app.RetryDelay) {
		if len(disconnected) > 0 {
			<-disconnected
		}
		isPrimary, err := app.TryLock(conn, "/primary")
		if isPrimary {
			lead(server, disconnected)
			if !app.Flawed {
				server = newServer()
			}
		} else if err == nil {
			if _, _, watch, err := conn.GetW("/primary"); err == nil {
				app.Await(watch)
			}
		}
	}
}

func call() {
	conn := app.Connect(nil)
	client := http.Client{Timeout: 2 * time.Second}
	for range time.Tick(3 * time.Second) {
		token, _, err := conn.Get("/primary")
		if err != nil {
			log.Printf("lookup failed: %v", err)
			continue
		}
		host, _, _ := strings.Cut(string(token), " ")
		response, err := client.Get("http://" + host + ":7000/")
		if err != nil {
			log.Printf("call failed: %v", err)
			continue
		}
		response.Body.Close()
		log.Printf("called %s", host)
	}
}

func main() {
	map[string]func(){"server": serve, "caller": call}[app.Role()]()
}
