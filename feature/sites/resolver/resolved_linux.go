package resolver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"
)

const (
	systemBus    = "/run/dbus/system_bus_socket"
	resolvedName = "org.freedesktop.resolve1"
	busTimeout   = 5 * time.Second
)

// resolvedClient is a D-Bus client of systemd-resolved (see org.freedesktop.resolve1(5)). The zero
// value connects when it is first used.
type resolvedClient struct {
	bus *dbus.Conn
	// changed receives a signal when systemd-resolved starts or stops. It is closed with the
	// connection.
	changed chan *dbus.Signal
}

func (r *resolvedClient) connect(ctx context.Context) error {
	r.close()
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", systemBus)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if r.bus, err = dbus.DialUnix(conn.(*net.UnixConn)); err != nil {
		return errors.Join(err, conn.Close())
	}

	r.changed = make(chan *dbus.Signal, 4)
	r.bus.Signal(r.changed)
	if err := r.bus.Auth([]dbus.Auth{dbus.AuthExternal(strconv.Itoa(os.Geteuid()))}); err != nil {
		return err
	}
	if err := r.bus.Hello(); err != nil {
		return err
	}
	return r.bus.AddMatchSignalContext(ctx, dbus.WithMatchSender("org.freedesktop.DBus"),
		dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, resolvedName))
}

func (r *resolvedClient) close() {
	if r.bus != nil {
		_ = r.bus.Close()
	}
	*r = resolvedClient{}
}

// configureLink tells systemd-resolved to send the queries for l's domains, and no others, to l's
// server.
func (r *resolvedClient) configureLink(ctx context.Context, l linkConfig) error {
	ctx, cancel := context.WithTimeout(ctx, busTimeout)
	defer cancel()

	if r.bus == nil || !r.bus.Connected() {
		if err := r.connect(ctx); err != nil {
			r.close()
			return fmt.Errorf("connect to D-Bus: %w", err)
		}
	}
	if err := r.checkNamespace(ctx); err != nil {
		return err
	}
	device, err := net.InterfaceByName(l.device)
	if err != nil {
		return fmt.Errorf("find %s: %w", l.device, err)
	}

	type domain struct {
		Name        string
		RoutingOnly bool
	}
	type server struct {
		Family  int32
		Address []byte
		Port    uint16
		Name    string
	}
	var domains []domain
	for _, name := range l.domains {
		domains = append(domains, domain{name, true})
	}

	manager := r.bus.Object(resolvedName, "/org/freedesktop/resolve1")
	for _, call := range []struct {
		method string
		value  any
	}{
		{"SetLinkDefaultRoute", false},
		{"SetLinkLLMNR", "no"},
		{"SetLinkDNSSEC", "no"},
		{"SetLinkDNSOverTLS", "no"},
		{"SetLinkDomains", domains},
		// The server is set last, because a link without a server gets no queries. This method
		// needs systemd 246.
		{"SetLinkDNSEx", []server{{unix.AF_INET, l.server.Addr().AsSlice(), l.server.Port(), ""}}},
	} {
		if err := manager.CallWithContext(ctx, resolvedName+".Manager."+call.method, dbus.FlagNoAutoStart, int32(device.Index), call.value).Err; err != nil {
			return fmt.Errorf("systemd-resolved: %s: %w", call.method, err)
		}
	}
	return nil
}

// checkNamespace checks that systemd-resolved runs in this process's network namespace. In another
// namespace, the index of the mesh's interface would refer to a different interface.
func (r *resolvedClient) checkNamespace(ctx context.Context) error {
	var pid uint32
	if r.bus.BusObject().CallWithContext(ctx, "org.freedesktop.DBus.GetConnectionUnixProcessID", 0, resolvedName).Store(&pid) != nil {
		return errors.New("systemd-resolved is not running")
	}

	procDir := fmt.Sprintf("/proc/%d/", pid)
	// In a container the PID may belong to another process, so the name is checked too.
	name, _ := os.ReadFile(procDir + "comm")
	ownNamespace, _ := os.Stat("/proc/self/ns/net")
	if resolvedNamespace, _ := os.Stat(procDir + "ns/net"); string(name) != "systemd-resolve\n" || !os.SameFile(ownNamespace, resolvedNamespace) {
		return errors.New("systemd-resolved is not in this node's network namespace")
	}
	return nil
}
