package main

import (
	"fmt"
	"log"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"
)

const configuration = "/config"

// publisher changes the configuration every two seconds.
func publisher() {
	conn := connect(configuration)
	for now := range time.Tick(2 * time.Second) {
		value := strconv.AppendInt(nil, now.Unix(), 10)
		if _, err := conn.Set(configuration, value, anyVersion); err != nil {
			log.Print(err)
		}
	}
}

// subscriber follows the configuration with a watch.
func subscriber() {
	conn := connect(configuration)
	for {
		value, _, changed, err := conn.GetW(configuration)
		if err != nil {
			time.Sleep(retryDelay)
			continue
		}
		fmt.Printf("configuration is %s\n", value)
		if event := <-changed; *flaw == "loses-watch" && event.Type != zk.EventNodeDataChanged {
			// The watch is renewed only after a change, although a session expiry also removes it.
			idle()
		}
	}
}
