package snmptest

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gosnmp/gosnmp"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind/kindtest"
)

// Snmpd runs Debian's snmpd at address, with the given lines of snmpd.conf and without any state
// from an earlier run. The agent runs until stop is called or the test ends.
func Snmpd(t testing.TB, address string, config ...string) (stop func()) {
	t.Helper()
	needtest.Programs(t, "snmpd")
	dir := t.TempDir()
	file := filepath.Join(dir, "test.conf")
	writeFile(t, file, strings.Join(append(config, "rocommunity ready 127.0.0.1\n"), "\n"))

	program, err := exec.LookPath("snmpd")
	if err != nil {
		program = "/usr/sbin/snmpd"
	}
	cmd := exec.Command(program, "-f", "-Le", "-r", "-C", "-c", file, "-I", "-smux", "udp:"+address)
	cmd.Env = append(os.Environ(), "MIBS=", "SNMP_PERSISTENT_DIR="+dir)
	return startAgent(t, cmd, address)
}

// Snmpsim runs snmpsim and returns its address. recordings maps a community to the recording that
// is served for that community.
func Snmpsim(t testing.TB, recordings map[string]string) string {
	t.Helper()
	needtest.Programs(t, "snmpsimd")
	dir := t.TempDir()
	address := kindtest.FreeAddress(t)

	// When it is started as root, snmpsim has to become another user, who needs access to the
	// folders.
	for _, folder := range []string{filepath.Dir(dir), dir, dir + "/data", dir + "/cache"} {
		if err := os.MkdirAll(folder, 0o777); err != nil || os.Chmod(folder, 0o777) != nil {
			t.Fatalf("prepare %s: %v", folder, err)
		}
	}
	writeFile(t, dir+"/data/ready.snmprec", "1.3.6.1.2.1.1.3.0|67|1\n")
	for name, text := range recordings {
		writeFile(t, dir+"/data/"+name+".snmprec", text)
	}

	cmd := exec.Command("snmpsimd", "--data-dir="+dir+"/data", "--cache-dir="+dir+"/cache", "--agent-udpv4-endpoint="+address, "--logging-method=null", "--v2c-arch")
	if os.Getuid() == 0 {
		cmd.Args = append(cmd.Args, "--process-user=nobody", "--process-group=nogroup")
	}
	startAgent(t, cmd, address)
	return address
}

func writeFile(t testing.TB, file, text string) {
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// startAgent starts cmd, and returns once the agent at address answers requests with the community
// "ready".
func startAgent(t testing.TB, cmd *exec.Cmd, address string) (stop func()) {
	t.Helper()
	var log bytes.Buffer
	cmd.Stdout = &log
	cmd.Stderr = &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }() // stop waits for this goroutine
	stop = sync.OnceFunc(func() {
		cmd.Process.Kill()
		err := <-exited
		if t.Failed() {
			t.Logf("%s (%v): %s", cmd.Path, err, log.Bytes()[max(log.Len()-1000, 0):])
		}
	})
	t.Cleanup(stop)

	target, err := net.ResolveUDPAddr("udp4", address)
	if err != nil {
		t.Fatal(err)
	}
	c := &gosnmp.GoSNMP{Target: target.IP.String(), Port: uint16(target.Port), Version: gosnmp.Version2c, Community: "ready", Timeout: time.Second}
	if err := c.Connect(); err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	waittest.Until(t, "the agent answers", func() bool {
		if len(exited) > 0 {
			t.Fatal("the agent has ended")
		}
		_, err := c.Get([]string{".1.3.6.1.2.1.1.3.0"})
		return err == nil
	})
	return stop
}
