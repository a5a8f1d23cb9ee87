package ipmi_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind/kindtest"
)

// chassis stands in for the server: it keeps the power state in a file, and notes each command.
const chassis = `#!/bin/sh
cd "$(dirname "$0")"
shift
case "$1 $2" in
"get power") echo "power:$(cat power)" ;;
"set power") echo "$3" >power ;;
esac
[ "$1" = get ] || echo "$2 $3" >>commands
`

// sim is Debian's ipmi_sim.
type sim struct {
	t            *testing.T
	dir, address string
	stop         func()
}

func hexOf(b []byte) string { return strings.TrimSpace(fmt.Sprintf("% #x", b)) }

// analog is a threshold sensor with its full record (IPMI 2.0, 43.1). It reads factor * raw.
func analog(number, sensorType, unit, factor, raw byte, name string) string {
	r := make([]byte, 47)
	copy(r, []byte{number, 0, 0x51, 1, byte(43 + len(name)), 0x20, 0, number, 7, 1, 0x7f, 0x68, sensorType, 1})
	r[18] = 0x3f
	r[21] = unit
	r[24] = factor
	return fmt.Sprintf("sensor_add 0x20 0 %d %d 1\nmain_sdr_add 0x20 %s\n", number, sensorType, hexOf(slices.Concat(r, []byte{0xc0 | byte(len(name))}, []byte(name)))) +
		fmt.Sprintf("sensor_set_threshold 0x20 0 %d settable 111111 250 200 150 1 2 3\nsensor_set_event_support 0x20 0 %[1]d enable scanning per-state %[2]s %[2]s %[2]s %[2]s\nsensor_set_value 0x20 0 %[1]d %[3]d 0\n",
			number, strings.Repeat("0", 15), raw)
}

// discrete is a sensor-specific sensor with its compact record (43.2), and these states set.
func discrete(number, sensorType byte, name string, states ...int) string {
	r := make([]byte, 31)
	copy(r, []byte{number, 0, 0x51, 2, byte(27 + len(name)), 0x20, 0, number, 10, number, 0x67, 0x40, sensorType, 0x6f, 0, 0, 0, 0, 0xff, 0x7f, 0xc0})
	out := fmt.Sprintf("sensor_add 0x20 0 %d %d 0x6f\nmain_sdr_add 0x20 %s\n", number, sensorType, hexOf(slices.Concat(r, []byte{0xc0 | byte(len(name))}, []byte(name)))) +
		fmt.Sprintf("sensor_set_event_support 0x20 0 %d enable scanning per-state %[2]s %[2]s %[2]s %[2]s\n", number, strings.Repeat("0", 15))
	for _, state := range states {
		out += fmt.Sprintf("sensor_set_bit 0x20 0 %d %d 1 0\n", number, state)
	}
	return out
}

// product is FRU data with a product area (Platform Management FRU 1.0, 8 and 12).
func product(fields ...string) string {
	sum := func(b []byte) []byte {
		var total byte
		for _, c := range b {
			total -= c
		}
		return append(b, total)
	}
	area := []byte{1, 0, 0}
	for _, f := range fields {
		area = append(append(area, 0xc0|byte(len(f))), f...)
	}
	for area = append(area, 0xc1); len(area)%8 != 7; {
		area = append(area, 0)
	}
	area[1] = byte((len(area) + 1) / 8)
	data := append(sum([]byte{1, 0, 0, 0, 1, 0, 0}), sum(area)...)
	return fmt.Sprintf("mc_add_fru_data 0x20 0 %d data %s\n", len(data), hexOf(data))
}

func equipped() string {
	return product("Acme", "Rack 9000", "P-1", "v2", "SN4711", "", "") +
		analog(1, 1, 1, 1, 42, "CPU Temp") + analog(2, 1, 1, 1, 160, "Exhaust\x1b[2J") + analog(3, 4, 18, 100, 54, "Fan 1") + analog(4, 4, 18, 100, 0, "Fan 2") +
		analog(5, 3, 6, 2, 110, "Pwr Consumption") + analog(6, 2, 4, 1, 12, "12V") +
		discrete(7, 8, "PS1", 0) + discrete(8, 8, "PS2", 0, 3) + discrete(9, 8, "PS3") + discrete(10, 0x0d, "Drive 0", 0) + discrete(11, 0x0d, "Drive 1", 0, 2)
}

func start(t *testing.T, equipment string) *sim {
	t.Helper()
	needtest.Programs(t, "ipmi_sim", "ipmitool")
	s := &sim{t: t, dir: t.TempDir(), address: kindtest.FreeAddress(t)}
	s.write("chassis", chassis)
	s.write("power", "1\n")
	s.write("lan.conf", fmt.Sprintf(`name "bmc"
set_working_mc 0x20
startlan 1
addr %s
priv_limit admin
allowed_auths_admin md5
guid a123456789abcdefa123456789abcdef
endlan
chassis_control "%s/chassis 0x20"
user 2 true "lab" "labpass" admin 10 md5
user 3 true "reader" "labpass" user 10 md5
`, strings.Replace(s.address, ":", " ", 1), s.dir))
	s.run(equipment)
	return s
}

// run starts the controller, without any state from an earlier run.
func (s *sim) run(equipment string) {
	t := s.t
	t.Helper()
	s.write("bmc.emu", "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02 persist_sdr\nsel_enable 0x20 1000 0x0a\n"+equipment+"mc_enable 0x20\n")
	ctx, kill := context.WithCancel(t.Context())
	cmd := exec.CommandContext(ctx, "ipmi_sim", "-n", "-c", "lan.conf", "-f", "bmc.emu", "-s", t.TempDir())
	cmd.Dir = s.dir
	cmd.Stdout = t.Output()
	cmd.Stderr = t.Output()
	s.stop = sync.OnceFunc(func() {
		kill()
		_ = cmd.Wait() // it has been killed
	})
	t.Cleanup(s.stop)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	waittest.Until(t, "ipmi_sim answers", func() bool { return s.command("mc", "info").Run() == nil })
}

func (s *sim) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o700); err != nil {
		s.t.Fatal(err)
	}
}

func (s *sim) commands() string {
	text, _ := os.ReadFile(filepath.Join(s.dir, "commands"))
	return strings.ReplaceAll(strings.TrimSpace(string(text)), "\n", ", ")
}

func (s *sim) command(args ...string) *exec.Cmd {
	host, port, _ := net.SplitHostPort(s.address)
	return exec.CommandContext(s.t.Context(), "ipmitool", append([]string{"-I", "lanplus", "-C", "3", "-H", host, "-p", port, "-U", "lab", "-P", "labpass"}, args...)...)
}

func (s *sim) ipmitool(args ...string) string {
	s.t.Helper()
	out, err := s.command(args...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("ipmitool %s: %v: %s", args, err, out)
	}
	return string(out)
}

func (s *sim) device(user, password string) kindtest.Device {
	return kindtest.Device{Target: s.address, Secret: password, Options: map[string]string{"username": user}}
}
