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

// resolved is a client of systemd-resolved (org.freedesktop.resolve1(5)). The zero
// value connects when it is first used.
type resolved struct {
	bus *dbus.Conn
	// changed receives when resolved starts or stops, and closes with the connection.
	changed chan *dbus.Signal
}

func (r *resolved) connect(ctx context.Context) error {
	r.close()
	var dialer net.Dialer
	raw, err := dialer.DialContext(ctx, "unix", systemBus)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	if r.bus, err = dbus.DialUnix(raw.(*net.UnixConn)); err != nil {
		return errors.Join(err, raw.Close())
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

func (r *resolved) close() {
	if r.bus != nil {
		_ = r.bus.Close()
	}
	*r = resolved{}
}

// set has resolved send the queries for the link's domains, and no others, to its server.
func (r *resolved) set(ctx context.Context, l link) error {
	ctx, cancel := context.WithTimeout(ctx, busTimeout)
	defer cancel()
	if r.bus == nil || !r.bus.Connected() {
		if err := r.connect(ctx); err != nil {
			r.close()
			return fmt.Errorf("connect to D-Bus: %w", err)
		}
	}
	if err := r.here(ctx); err != nil {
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
		// Last, since a link without a server gets no queries. It needs systemd 246.
		{"SetLinkDNSEx", []server{{unix.AF_INET, l.server.Addr().AsSlice(), l.server.Port(), ""}}},
	} {
		if err := manager.CallWithContext(ctx, resolvedName+".Manager."+call.method, dbus.FlagNoAutoStart, int32(device.Index), call.value).Err; err != nil {
			return fmt.Errorf("systemd-resolved: %s: %w", call.method, err)
		}
	}
	return nil
}

// here checks that resolved runs in this network namespace. In another, the index of
// our interface would be that of somebody else's.
func (r *resolved) here(ctx context.Context) error {
	var pid uint32
	if r.bus.BusObject().CallWithContext(ctx, "org.freedesktop.DBus.GetConnectionUnixProcessID", 0, resolvedName).Store(&pid) != nil {
		return errors.New("systemd-resolved is not running")
	}
	process := fmt.Sprintf("/proc/%d/", pid)
	name, _ := os.ReadFile(process + "comm") // in a container, another process may have the number
	own, _ := os.Stat("/proc/self/ns/net")
	if its, _ := os.Stat(process + "ns/net"); string(name) != "systemd-resolve\n" || !os.SameFile(own, its) {
		return errors.New("systemd-resolved is not in this node's network namespace")
	}
	return nil
}
