package mqtttest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"warren/internal/retry"
	"warren/internal/testing/needtest"
	"warren/internal/testing/porttest"
)

// program is not on the PATH of ordinary users.
const program = "/usr/sbin/mosquitto"

// Broker is one mosquitto on loopback.
type Broker struct {
	// Address is HOST:PORT, and stays the same over restarts.
	Address string

	ports   *porttest.Block // reserved for as long as the broker may start again
	config  string
	running *exec.Cmd
}

// Start runs a broker until the test ends. config are further lines for its listener, and a
// later line overrides "allow_anonymous true".
func Start(t testing.TB, config ...string) *Broker {
	t.Helper()
	needtest.Programs(t, program)
	b, err := New(t.TempDir(), config...)
	if err == nil {
		err = b.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Stop)
	return b
}

// New prepares a broker with its files in dir, on a port that is reserved for it.
func New(dir string, config ...string) (*Broker, error) {
	ports, err := porttest.Take()
	if err != nil {
		return nil, err
	}
	b := &Broker{Address: ports.Address(), ports: ports, config: filepath.Join(dir, "mosquitto.conf")}
	// Started by root, it would become a user who cannot read a test's files.
	text := fmt.Sprintf("user root\nlistener %d 127.0.0.1\nallow_anonymous true\n%s\n", ports.Port, strings.Join(config, "\n"))
	return b, os.WriteFile(b.config, []byte(text), 0o600)
}

// URL is the target of a source.
func (b *Broker) URL() string { return "mqtt://" + b.Address }

// Start returns when the broker accepts connections. It ends with ctx at the latest.
func (b *Broker) Start(ctx context.Context) error {
	b.running = exec.CommandContext(ctx, program, "-c", b.config)
	if err := b.running.Start(); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < time.Minute && retry.Pause(ctx, 20*time.Millisecond); {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", b.Address); err == nil {
			return conn.Close()
		}
	}
	b.Stop()
	return errors.New("mosquitto does not listen; try: mosquitto -c " + b.config)
}

// Stop kills the broker, which forgets its retained messages. It can be started again.
func (b *Broker) Stop() {
	if b.running != nil {
		_ = b.running.Process.Kill() // it may have ended already
		_ = b.running.Wait()
		b.running = nil
	}
}
