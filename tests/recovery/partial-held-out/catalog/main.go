// HTTP servers cache three catalog sections for five seconds, and a browser reads them. Concurrent
// requests for a section share one load.
//
// Flaw: the twin schedules an entry's eviction only after a successful load. It caches an error
// forever, so that server responds with 503 for one section and still serves the others.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

var sections = []string{"/books", "/games", "/music"}

type cache struct {
	conn *zk.Conn
	// Maps a path to a function that loads it once.
	entries sync.Map
}

func (c *cache) load(path string) ([]byte, error) {
	data, _, err := c.conn.Get(path)
	if err == nil {
		time.AfterFunc(5*time.Second, func() { c.entries.Delete(path) })
	} else if !app.Flawed {
		c.entries.Delete(path)
	}
	return data, err
}

func (c *cache) ServeHTTP(response http.ResponseWriter, request *http.Request) {
	path := request.URL.Path
	load := sync.OnceValues(func() ([]byte, error) { return c.load(path) })
	entry, _ := c.entries.LoadOrStore(path, load)
	data, err := entry.(func() ([]byte, error))()
	if err != nil {
		http.Error(response, err.Error(), http.StatusServiceUnavailable)
		return
	}
	response.Write(data)
}

func browse() {
	client := http.Client{Timeout: 5 * time.Second}
	for range time.Tick(2 * time.Second) {
		section := sections[rand.IntN(len(sections))]
		url := fmt.Sprintf("http://catalog-%d:8080%s", 1+rand.IntN(2), section)
		response, err := client.Get(url)
		if err != nil {
			log.Printf("request failed: %v", err)
			continue
		}
		response.Body.Close()
		log.Printf("%s: status %d", url, response.StatusCode)
	}
}

func main() {
	if app.Role() == "browser" {
		browse()
		return
	}
	app.Check(http.ListenAndServe(":8080", &cache{conn: app.Connect(nil, sections...)}))
}
