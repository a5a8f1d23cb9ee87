package proxytest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
)

// User and Password are the credentials that the proxy requires.
const User, Password = "office", "s3cret-for-squid"

// passwordHash is the output of openssl passwd -apr1 for Password.
const passwordHash = "$apr1$warren$WjMa.TP71jWamh4eaLJ38/"

// Squid runs a proxy on the IP address host until the test ends, and returns its HOST:PORT. The
// proxy allows CONNECT only to the given port of the IP address target, as Debian's configuration
// allows only port 443.
func Squid(t testing.TB, host, target, port string) string {
	t.Helper()
	needtest.Programs(t, "squid")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ownPort := strconv.Itoa(porttest.Port(t))
	address := net.JoinHostPort(host, ownPort)

	dir, err := os.MkdirTemp("", "squid") //nolint:usetesting // squid gives up root, and could not enter the test's folder
	must(err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	must(os.Chmod(dir, 0o755))
	must(os.WriteFile(filepath.Join(dir, "users"), []byte(User+":"+passwordHash+"\n"), 0o644))
	must(os.WriteFile(filepath.Join(dir, "squid.conf"), fmt.Appendf(nil, configFormat, address, dir, target, port), 0o644))

	path, err := exec.LookPath("squid")
	if err != nil {
		path = "/usr/sbin/squid"
	}
	cmd := exec.CommandContext(t.Context(), path, "-N", "-n", "test"+ownPort, "-f", filepath.Join(dir, "squid.conf"))
	must(cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it

	waittest.Until(t, "squid listens", func() bool {
		c, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		return err == nil && c.Close() == nil
	})
	return address
}

// configFormat is squid's configuration. It takes the address to listen on, the folder of the
// password file, and the allowed address and port.
const configFormat = `http_port %s
auth_param basic program /usr/lib/squid/basic_ncsa_auth %s/users
acl known proxy_auth REQUIRED
acl target dst -n %s
acl SSL_ports port %s
http_access deny !known
http_access deny !SSL_ports
http_access allow CONNECT target
http_access deny all
visible_hostname proxy.test
dns_nameservers 127.0.0.1
pinger_enable off
pid_filename none
netdb_filename none
access_log none
cache_log /dev/null
cache deny all
`
