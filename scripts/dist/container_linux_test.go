package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
	"warren/test/harness"
)

// output runs a program that has to succeed.
func output(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	var complaint strings.Builder
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s%s", program, args, err, out, &complaint)
	}
	return strings.TrimSpace(string(out))
}

// container is the image under runc. It shares this machine's network, so its node gets --loopback.
type container struct {
	t                    *testing.T
	name, bundle, volume string
	port                 int
	process              *harness.Process
}

// newContainer unpacks an OCI layout with umoci, and gives it a volume and a root that cannot be written.
func newContainer(t *testing.T, layout, name string) *container {
	t.Helper()
	c := &container{t: t, name: name, bundle: filepath.Join(t.TempDir(), "bundle"), volume: t.TempDir(), port: porttest.Port(t)}
	output(t, "umoci", "unpack", "--image", layout+":test", c.bundle)
	// An engine gives a new volume the owner of the folder that it hides.
	output(t, "chown", "--reference", filepath.Join(c.bundle, "rootfs", containerState), c.volume)
	t.Cleanup(c.stop)
	return c
}

// runc returns the arguments of runc for one of its commands.
func (c *container) runc(args ...string) []string {
	return append([]string{"--root", filepath.Join(c.bundle, "run")}, args...)
}

func (c *container) start(command ...string) {
	t := c.t
	path := filepath.Join(c.bundle, "config.json")
	text, err := os.ReadFile(path)
	must(t, err)
	var spec struct {
		Version string            `json:"ociVersion"`
		Process map[string]any    `json:"process"`
		Root    map[string]any    `json:"root"`
		Mounts  []map[string]any  `json:"mounts"`
		Linux   map[string]any    `json:"linux"`
		Notes   map[string]string `json:"annotations"`
	}
	must(t, json.Unmarshal(text, &spec))

	spec.Process["args"] = slices.Concat([]string{"/usr/bin/warren"}, command, []string{"--loopback", "--listen", fmt.Sprint(":", c.port), "--console", porttest.Address(t)})
	spec.Process["terminal"] = false
	spec.Process["capabilities"] = object{}
	spec.Root["readonly"] = true
	spec.Linux = object{"namespaces": []object{{"type": "pid"}, {"type": "mount"}, {"type": "ipc"}, {"type": "uts"}}}
	spec.Mounts = []object{
		{"destination": "/proc", "type": "proc", "source": "proc"},
		{"destination": "/dev", "type": "tmpfs", "source": "tmpfs"},
		{"destination": "/dev/pts", "type": "devpts", "source": "devpts", "options": []string{"newinstance", "ptmxmode=0666"}},
		{"destination": "/tmp", "type": "tmpfs", "source": "tmpfs"},
		{"destination": containerState, "type": "bind", "source": c.volume, "options": []string{"bind"}},
	}
	text, err = json.Marshal(spec)
	must(t, err)
	must(t, os.WriteFile(path, text, 0o600))

	c.process, err = harness.Start(exec.CommandContext(context.Background(), "runc", c.runc("run", "--bundle", c.bundle, c.name)...))
	must(t, err)
}

// stop ends the container as an engine does, and expects the node to end well.
func (c *container) stop() {
	if c.process == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_ = c.process.Signal(syscall.SIGTERM) // runc passes it on
	if err := c.process.WaitForExit(ctx, 0); err != nil {
		c.t.Error(err)
		_ = exec.CommandContext(context.Background(), "runc", c.runc("delete", "--force", c.name)...).Run()
	}
	c.process = nil
}

func (c *container) warren(args ...string) string {
	return output(c.t, "runc", c.runc(append([]string{"exec", c.name, "/usr/bin/warren"}, args...)...)...)
}

func (c *container) passes(check []string) bool {
	return exec.CommandContext(c.t.Context(), "runc", c.runc(append([]string{"exec", c.name}, check...)...)...).Run() == nil
}

// composeFile is what the test takes from the manual's compose file.
type composeFile struct {
	Services map[string]struct{ Command []string }
	Configs  map[string]struct{ Content string }
}

// A controller and the service account of the manual's compose file run from the image.
func TestTheImageUnderRunc(t *testing.T) {
	waittest.Long(t)
	if os.Getuid() != 0 || harness.Race {
		t.Skip("runc needs root, and the image a static program")
	}
	dir := t.TempDir()
	binaries, err := harness.InstallBinaries(t.Context(), dir)
	must(t, err)
	r := release{version: "1.2.3+5.gabc", when: time.Unix(1e9, 0).UTC(), system: "linux", arch: runtime.GOARCH}
	must(t, r.image(dir, []entry{{at: "usr/bin/warren", from: binaries.Node, mode: 0o755}}))
	archive := filepath.Join(dir, r.name()+".image.tar")
	layout := filepath.Join(dir, "layout")
	output(t, "skopeo", "copy", "oci-archive:"+archive, "oci:"+layout+":test")

	var image struct {
		Config struct {
			User        string
			Volumes     map[string]any
			Healthcheck struct{ Test []string }
		}
	}
	must(t, json.Unmarshal([]byte(output(t, "skopeo", "inspect", "--config", "--raw", "docker-archive:"+archive+":warren:1.2.3-5.gabc")), &image))
	if image.Config.User != "65532:65532" || len(image.Config.Volumes) != 1 {
		t.Fatalf("the image has %+v", image.Config)
	}
	check := image.Config.Healthcheck.Test[1:]

	hq := newContainer(t, layout, "hq")
	hq.start("up", "--init", "home", "--name", "hq")
	waittest.Until(t, "the controller is healthy", func() bool { return hq.passes(check) })
	var invite struct{ Link string }
	must(t, json.Unmarshal([]byte(hq.warren("invite", "--role", "technician", "--service-account", "--json")), &invite))

	var compose composeFile
	text, err := os.ReadFile("../../examples/compose.yaml")
	must(t, err)
	must(t, yaml.Unmarshal(text, &compose))
	api := porttest.Address(t)
	command := strings.Fields(strings.NewReplacer("${WARREN_LINK:-}", invite.Link, "127.0.0.1:7781", api).Replace(strings.Join(compose.Services["warren"].Command, " ")))
	billing := newContainer(t, layout, "billing")
	billing.start(command...)
	waittest.Until(t, "the service account waits", func() bool { return billing.passes([]string{"/usr/bin/warren", "status"}) })
	if billing.passes(check) {
		t.Error("a node that waits for approval is healthy")
	}
	hq.warren("approve", "billing", "--yes")
	hq.warren("technicians", "grant", "billing", "--on", "*", "--monitor", "read", "--yes")
	waittest.Until(t, "the service account is healthy", func() bool { return billing.passes(check) })
	token := billing.warren("api", "tokens", "add", "first")

	// The link is used up and the mesh exists, so neither flag may be acted on again.
	billing.stop()
	hq.stop()
	hq.start("up", "--init", "another", "--name", "other")
	billing.start(command...)

	url := startProxy(t, strings.ReplaceAll(compose.Configs["proxy"].Content, "127.0.0.1:7781", api), dir)
	waittest.Until(t, "the controller's inventory comes through the proxy", func() bool {
		answer, _ := exec.CommandContext(t.Context(), "curl", "-s", "--noproxy", "*", "--cacert", filepath.Join(dir, "fullchain.pem"), "-H", "Authorization: Bearer "+token,
			"--json", `{"selector": ["hq"]}`, url+"/warren.fleet.v1.SearchService/Search").Output()
		return strings.Contains(string(answer), "INVENTORY_STATE_REPORTED")
	})
}

// startProxy runs nginx with a server block on loopback, and returns its URL. Its certificate is in dir.
func startProxy(t *testing.T, server, dir string) string {
	t.Helper()
	output(t, "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=api", "-addext", "subjectAltName=IP:127.0.0.1",
		"-keyout", filepath.Join(dir, "key.pem"), "-out", filepath.Join(dir, "fullchain.pem"))
	address := porttest.Address(t)
	server = strings.NewReplacer("listen 8443", "listen "+address, "/etc/tls", dir).Replace(server)
	config := filepath.Join(dir, "nginx.conf")
	must(t, os.WriteFile(config, fmt.Appendf(nil, "daemon off; master_process off; pid %s/nginx.pid; events {} http { access_log off; %s }", dir, server), 0o600))

	proxy, err := harness.Start(exec.CommandContext(t.Context(), "nginx", "-e", "stderr", "-c", config))
	must(t, err)
	t.Cleanup(proxy.Kill)
	return "https://" + address
}
