package clients

import (
	"bufio"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

// stockUp brings up $1 with wg-quick and wireguard-go. Its packets leave from 127.0.0.1.
const stockUp = `
mount -t tmpfs tmpfs /run
mount -t proc proc /proc
ip() { # wg-quick prefers the kernel's WireGuard
	if [ "$1 $2" = "link add" ]; then wireguard-go phone; else command ip "$@"; fi
}
export -f ip
wg-quick up "$1" >&2
`

// stockPhone sends the query in $2 to the gateway over both families, and a line to a member.
const stockPhone = stockUp + `
for gateway in 10.99.0.1 fd99::1; do
	exec 3<>/dev/udp/$gateway/53
	cat "$2" >&3
	dd bs=1500 count=1 status=none <&3 | tail -c 4 | od -An -tu1 | xargs
done
wg show phone endpoints | cut -f 2
echo hello >/dev/udp/10.99.0.2/7
read -r
`

func TestStockClient(t *testing.T) {
	needtest.Root(t)
	needtest.Programs(t, "wg-quick", "wireguard-go", "ip")
	for _, c := range [][2]string{{"udp", "127.0.0.2"}, {"udp4", "127.0.0.2"}, {"udp", "::1"}} {
		t.Run(c[0]+" "+c[1], func(t *testing.T) {
			// The thread ends with the test, and with it the namespace.
			runtime.LockOSThread()
			must(t, unix.Unshare(unix.CLONE_NEWNET))
			must(t, exec.Command("ip", "link", "set", "lo", "up").Run())
			socket, err := net.ListenUDP(c[0], &net.UDPAddr{Port: DefaultPort})
			must(t, err)
			r := start(t, Config{Listen: func() (*net.UDPConn, error) { return socket, nil }, Answer: fakeMeshZone(map[string]int{"web.home.internal.": 1})})
			profile := r.add(c[1])
			config, query := filepath.Join(t.TempDir(), "phone.conf"), filepath.Join(t.TempDir(), "query")
			must(t, os.WriteFile(config, []byte(profile.Text()), 0o600))
			must(t, os.WriteFile(query, question("web.home.internal."), 0o600))

			phone := exec.CommandContext(waittest.Context(t), "bash", "-ec", stockPhone, "phone", config, query)
			phone.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID, Unshareflags: unix.CLONE_NEWNS}
			phone.Stderr = t.Output()
			in, err := phone.StdinPipe()
			must(t, err)
			out, err := phone.StdoutPipe()
			must(t, err)
			must(t, phone.Start())
			defer func() { in.Close(); _ = phone.Wait() }()
			lines := bufio.NewScanner(out)
			// Replies from another of the gateway's addresses would have moved the endpoint.
			for _, want := range []string{"10 99 0 2", "10 99 0 2", profile.Endpoint} {
				lines.Scan()
				if lines.Text() != want {
					t.Fatalf("the phone says %q, want %q", lines.Text(), want)
				}
			}
			if got := waittest.Next(t, "the line", r.forwarded); !strings.HasSuffix(string(got), "hello\n") {
				t.Errorf("the mesh got %q", got)
			}
		})
	}
}

// stockLookups has glibc resolve names at the gateway, whose answers need TCP, and then
// a name of the mesh by TCP alone.
const stockLookups = stockUp + `
echo "hosts: dns" >/run/nsswitch.conf
mount --bind /run/nsswitch.conf /etc/nsswitch.conf
touch /run/resolv.conf
mount --bind /run/resolv.conf /etc/resolv.conf
for gateway in 10.99.0.1 fd99::1; do
	echo "nameserver $gateway" >/run/resolv.conf
	for name in forty.example.org. huge.example.org.; do
		getent ahostsv4 $name | grep -c STREAM
	done
	RES_OPTIONS=use-vc getent ahostsv4 web.home.internal. | grep -c STREAM
done
`

func TestStockClientResolvesOverTCP(t *testing.T) {
	needtest.Programs(t, "wg-quick", "wireguard-go", "ip", "getent")
	if !netnstest.Enter(t) {
		return
	}
	resolver := fakeTruncatingResolver(t, fakeZone(map[string]int{"forty.example.org.": 40, "huge.example.org.": 2000}))
	r := start(t, Config{Answer: fakeMeshZone(map[string]int{"web.home.internal.": 1}), Resolvers: resolvers(resolver)})
	config := filepath.Join(t.TempDir(), "phone.conf")
	must(t, os.WriteFile(config, []byte(r.add("127.0.0.1").Text()), 0o600))
	phone := exec.CommandContext(waittest.Context(t), "bash", "-ec", stockLookups, "phone", config)
	phone.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID, Unshareflags: unix.CLONE_NEWNS}
	phone.Stderr = t.Output()
	if out, err := phone.Output(); err != nil || string(out) != strings.Repeat("40\n2000\n1\n", 2) {
		t.Errorf("the names have %q addresses: %v", out, err)
	}
}
