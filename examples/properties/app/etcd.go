package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"math/rand"
	"net/http"
	"strings"
	"time"
)

// An etcdKey is a register that sends each request to a random member's JSON gateway.
type etcdKey struct{ members []string }

func etcdClient() {
	exercise(etcdKey{strings.Split(flag.Arg(1), ",")})
}

func (key etcdKey) read() ([]byte, error) {
	var reply struct{ Kvs []struct{ Value []byte } }
	// A member serves a serializable read from its own state, which may lag.
	err := key.call("range", map[string]any{"serializable": *flaw == "serializable-reads"}, &reply)
	if len(reply.Kvs) == 0 {
		return []byte("0"), err
	}
	return reply.Kvs[0].Value, err
}

func (key etcdKey) write(value []byte) error {
	return key.call("put", map[string]any{"value": value}, &struct{}{})
}

func (key etcdKey) call(method string, request map[string]any, reply any) error {
	request["key"] = []byte(registerPath)
	body, err := json.Marshal(request)
	check(err)
	url := "http://" + key.members[rand.Intn(len(key.members))] + "/v3/kv/" + method
	client := http.Client{Timeout: time.Second}
	response, err := client.Post(url, "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return json.NewDecoder(response.Body).Decode(reply)
}
