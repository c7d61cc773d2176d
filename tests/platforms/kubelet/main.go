// Command kubelet applies the kubelet's own packages to one container, without a cluster.
//
// It reads a JSON request from stdin and prints the result as JSON. "kubelet expand" expands
// $(VAR) references. "kubelet probe" performs the container's HTTP startup probe on loopback.
package main

import (
	"encoding/json"
	"errors"
	"log"
	"os"
	"time"

	v1 "k8s.io/api/core/v1"
	httpprobe "k8s.io/kubernetes/pkg/probe/http"
	"k8s.io/kubernetes/third_party/forked/golang/expansion"
)

const podAddress = "127.0.0.1"

type request struct {
	Container v1.Container
	// Imported holds the variables that envFrom provides.
	Imported map[string]string
	// Resolved holds the value of each variable that has valueFrom.
	Resolved map[string]string
	// Services holds the variables that describe the namespace's Services.
	Services map[string]string
}

type expanded struct {
	Env     map[string]string `json:"env"`
	Command []string          `json:"command"`
	Args    []string          `json:"args"`
	Probe   []string          `json:"probe"`
}

// expand expands a container's variables, command, arguments and exec startup probe.
//
// The kubelet's methods that choose the visible variables are private or need a running kubelet.
// The choice here follows makeEnvironmentVariables and ExpandContainerCommandOnlyStatic: a value
// sees earlier variables, a command sees all, and a probe sees only the unexpanded `value` fields.
func expand(input request) expanded {
	env, literal := input.Imported, map[string]string{}
	lookup := expansion.MappingFuncFor(env, input.Services)
	for _, variable := range input.Container.Env {
		literal[variable.Name] = variable.Value
		if variable.ValueFrom != nil {
			env[variable.Name] = input.Resolved[variable.Name]
		} else {
			env[variable.Name] = expansion.Expand(variable.Value, lookup)
		}
	}
	probe := input.Container.StartupProbe.Exec.Command
	return expanded{
		Env:     env,
		Command: expandWords(input.Container.Command, lookup),
		Args:    expandWords(input.Container.Args, lookup),
		Probe:   expandWords(probe, expansion.MappingFuncFor(literal)),
	}
}

func expandWords(words []string, lookup func(string) string) []string {
	result := make([]string, len(words))
	for index, word := range words {
		result[index] = expansion.Expand(word, lookup)
	}
	return result
}

// probe returns "success", "warning" or "failure". The kubelet counts a warning as a success. It
// returns "error" for an attempt that the kubelet counts as neither a success nor a failure.
func probe(container v1.Container) (string, error) {
	action := container.StartupProbe.HTTPGet
	if action.Host != "" {
		return "", errors.New("a probe must not have a host")
	}
	get, err := httpprobe.NewRequestForHTTPGetAction(action, &container, podAddress, "probe")
	if err != nil {
		return "error", nil
	}
	const followNonLocalRedirects = false
	timeout := time.Duration(container.StartupProbe.TimeoutSeconds) * time.Second
	result, _, err := httpprobe.New(followNonLocalRedirects).Probe(get, timeout)
	if err != nil {
		return "error", nil
	}
	return string(result), nil
}

func run(arguments []string) (any, error) {
	if len(arguments) != 1 || (arguments[0] != "expand" && arguments[0] != "probe") {
		return nil, errors.New("usage: kubelet expand|probe <REQUEST")
	}
	input := request{Imported: map[string]string{}}
	if err := json.NewDecoder(os.Stdin).Decode(&input); err != nil {
		return nil, err
	}
	if arguments[0] == "expand" {
		return expand(input), nil
	}
	return probe(input.Container)
}

func main() {
	result, err := run(os.Args[1:])
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(result)
	}
	if err != nil {
		log.Fatalf("error: %v", err)
	}
}
