// Package library reads a file when it is initialized, which lets a test count real process starts.
package library

import "os"

var _, _ = os.ReadFile(os.Getenv("READ_AT_START"))
