package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/sshconfig"
	"warren/feature/sessions/sshproxy"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

func newProxy(a *app) *cobra.Command {
	var hostKey, user, session string
	var port uint16
	cmd := &cobra.Command{
		Use:   "proxy DEVICE [[HOST:]PORT]",
		Short: "Connect standard input and output to a device, for ssh",
		Long: `Connect standard input and output to a TCP port of a device, or of a host that
the device reaches. Port 22 leads to the device's own sshd.

Without a port, warren answers SSH itself, on this machine, and opens terminals,
commands, file transfers and forwards as the policy allows. The device needs no
sshd for that. warren ssh-config sets it up. For an adopted host it connects to
the host's own sshd instead, under the policy's verb shell.

--port is the port that ssh was asked for. 22 is the same as no port, and any
other is connected to like PORT.`,
		Example:           "  ssh -o ProxyCommand='warren proxy %h 22' web-1\n  echo PING | warren proxy web-1 cache.lan:6379\n  ssh -o ProxyCommand='warren proxy --port %p %h' -p 2222 web-1",
		Args:              upTo(2, "DEVICE"),
		ValidArgsFunction: a.withHosts(a.completeArgs(devices)),
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		device, hasPort := args[0], cmd.Flags().Changed("port")
		switch {
		case session != "":
			conn, err := c.Attach(ctx, session)
			if err == nil {
				a.carrySSH(conn)
			}
			return err
		case hasPort && len(args) > 1:
			return fault.New(fault.Invalid, "--port and PORT cannot be used together")
		case len(args) > 1:
			return a.proxyPort(ctx, c, device, args[1])
		case !hasPort && hostKey+user != "": // the ProxyCommand of an earlier ssh-config
			port = sshconfig.ParentPort()
		}
		switch {
		case port == sshconfig.DefaultPort || isSSHPortOfHost(ctx, c, device, port):
			return a.serveSSH(ctx, c, device, hostKey, user)
		case !hasPort: // that configuration would make ssh expect warren's host key there
			return fault.New(fault.Invalid, "ssh asks for port %d, but its configuration is from an earlier version of warren and cannot reach other ports", port).
				Try("warren ssh-config --install")
		}
		return a.proxyPort(ctx, c, device, fmt.Sprint(port))
	})
	cmd.Flags().Uint16Var(&port, "port", sshconfig.DefaultPort, "port that ssh was asked for, its %p")
	cmd.Flags().StringVar(&hostKey, "host-key", "", "host key to answer SSH with, created if missing (default: that of ssh-config)")
	cmd.Flags().StringVar(&user, "user", "", "user that ssh logs in as on an adopted host (default: your user name here)")
	cmd.Flags().StringVar(&session, "session", "", "session that warren shell has opened for its ssh")
	_ = cmd.Flags().MarkHidden("session") // the flag is there
	return cmd
}

func (a *app) proxyPort(ctx context.Context, c *client.Local, device, target string) error {
	// ssh ends its ProxyCommand with SIGHUP.
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP)
	defer stop()
	err := sshproxy.Relay(ctx, c, device, target, a.in, a.out)
	if ctx.Err() == nil {
		return err
	}
	return nil
}

// isSSHPortOfHost reports whether word names an adopted host whose sshd listens on port.
// It ignores errors, which the connection reports when it fails for the same reason.
func isSSHPortOfHost(ctx context.Context, c *client.Local, word string, port uint16) bool {
	host, _ := c.FindHost(ctx, word)
	if host == nil {
		return false
	}
	name, label, _ := strings.Cut(host.GetHost(), ".")
	found, _ := c.Sites.List(ctx, &gatewayv1.ListSitesRequest{Site: label, RecordsOnly: true})
	return slices.ContainsFunc(cmp.Or(found.GetSites()...).GetHosts(), func(h *gatewayv1.Host) bool {
		return h.GetName() == name && h.GetSshPort() == uint32(port)
	})
}

func (a *app) serveSSH(ctx context.Context, c *client.Local, device, keyFile, user string) error {
	if a.interactive() {
		return fault.New(fault.Invalid, "PORT is missing; without one, proxy is for ssh to run").Try("warren ssh-config, then ssh %s", device)
	}
	switch host, _ := c.FindHost(ctx, device); { // reachable meets any error again
	case host != nil && keyFile != "":
		return fault.New(fault.Invalid, "this ssh configuration does not know adopted hosts yet").Try("warren ssh-config --install")
	case host != nil:
		return a.proxyHost(ctx, c, host.GetHost(), user)
	}
	if keyFile == "" {
		files, err := sshconfig.Locate("")
		if err != nil {
			return err
		}
		keyFile = files.HostKey
	}
	key, err := sshconfig.EnsureHostKey(keyFile)
	if err != nil {
		return err
	}
	conn := sshproxy.Stdio(a.in, a.out)
	defer conn.Close()
	// ssh -N opens no session, and would seem to be connected.
	if err := reachable(ctx, c, device); err != nil {
		if discarded(a.err) { // ssh does that under ControlPersist
			sshproxy.Refuse(conn, key, err)
		}
		return err
	}
	// Only the end of ssh ends the proxy. A ControlMaster in the background has left
	// the process group and the terminal, and the proxy has not.
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGPIPE)
	return sshproxy.Serve(ctx, conn, sshproxy.Config{Opener: c, Device: device, HostKey: key, Stderr: a.err})
}

func reachable(ctx context.Context, c *client.Local, device string) error {
	replies, err := rpc.Open(c.Node.Ping(ctx, &warrenv1.PingRequest{Device: device, Count: 1}))
	if err != nil {
		return err
	}
	defer replies.Close()
	if replies.Receive() && !replies.Msg().GetOk() {
		return fault.New(fault.Unavailable, "device %q is offline: %s", device, replies.Msg().GetPath().GetReason()).
			Try("check that it is on and connected, then run warren doctor there")
	}
	return replies.Err()
}

// discarded reports whether w is the null device.
func discarded(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, _ := f.Stat()
	null, _ := os.Stat(os.DevNull)
	return os.SameFile(info, null)
}
