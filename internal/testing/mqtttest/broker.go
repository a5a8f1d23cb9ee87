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

// mosquittoPath is absolute, because the program is not on the PATH of ordinary users.
const mosquittoPath = "/usr/sbin/mosquitto"

// Broker is a mosquitto process that listens on loopback.
type Broker struct {
	// Address is HOST:PORT, and stays the same over restarts.
	Address string

	ports      *porttest.Block // reserved for as long as the broker may start again
	configPath string
	cmd        *exec.Cmd
}

// Start runs a broker until the test ends. config holds further lines of configuration for its
// listener, which can override "allow_anonymous true".
func Start(t testing.TB, config ...string) *Broker {
	t.Helper()
	needtest.Programs(t, mosquittoPath)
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

	b := &Broker{Address: ports.Address(), ports: ports, configPath: filepath.Join(dir, "mosquitto.conf")}
	// Without "user root", a mosquitto that root starts would switch to a user who cannot read the
	// test's files.
	text := fmt.Sprintf("user root\nlistener %d 127.0.0.1\nallow_anonymous true\n%s\n", ports.Port, strings.Join(config, "\n"))
	return b, os.WriteFile(b.configPath, []byte(text), 0o600)
}

// URL returns the broker's URL, for use as the target of a source.
func (b *Broker) URL() string { return "mqtt://" + b.Address }

// Start starts the broker, and returns once it accepts connections. The broker is killed when ctx
// ends.
func (b *Broker) Start(ctx context.Context) error {
	b.cmd = exec.CommandContext(ctx, mosquittoPath, "-c", b.configPath)
	if err := b.cmd.Start(); err != nil {
		return err
	}

	for began := time.Now(); time.Since(began) < time.Minute && retry.Pause(ctx, 20*time.Millisecond); {
		if conn, err := new(net.Dialer).DialContext(ctx, "tcp", b.Address); err == nil {
			return conn.Close()
		}
	}

	b.Stop()
	return errors.New("mosquitto does not listen; try: mosquitto -c " + b.configPath)
}

// Stop kills the broker, which forgets its retained messages. It can be started again.
func (b *Broker) Stop() {
	if b.cmd != nil {
		_ = b.cmd.Process.Kill() // it may have ended already
		_ = b.cmd.Wait()
		b.cmd = nil
	}
}
