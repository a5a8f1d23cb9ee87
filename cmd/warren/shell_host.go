package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	gatewayv1 "warren/api/warren/gateway/v1"
	"warren/feature/sessions/hostshell"
	"warren/feature/sessions/sshconfig"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
)

// hostShell runs the user's own ssh against an adopted host. The session is opened
// first, so that a refusal has warren's message and exit code rather than ssh's 255.
func (a *app) hostShell(ctx context.Context, c *client.Local, host *gatewayv1.FindHostResponse, argv []string, f shellFlags) error {
	if f.transport == client.WebRTC {
		return fault.New(fault.Invalid, "%s is an adopted host, to which its gateway forwards SSH over TCP", host.GetHost()).Try("again without --transport")
	}
	tunnel, err := hostshell.Open(ctx, c, client.SessionRequest{Device: host.GetHost(), User: f.user, Reason: f.reason})
	if err != nil {
		return err
	}
	defer tunnel.Close()
	program, err := programPath()
	if err != nil {
		return err
	}
	dir, err := a.dir()
	if err != nil {
		return err
	}
	proxy := sshconfig.Config{Program: program, State: string(dir)}.Command() + " proxy --session " + tunnel.ID().String() + " " + host.GetHost()
	ctx, stop := untilSignal(ctx)
	defer stop()
	ssh := exec.CommandContext(ctx, "ssh", f.sshArgs(proxy, host.GetDnsName(), argv)...)
	ssh.Stdin = a.in
	ssh.Stdout = a.out
	ssh.Stderr = a.err
	ssh.Cancel, ssh.WaitDelay = func() error { return ssh.Process.Signal(syscall.SIGTERM) }, time.Second // it restores the terminal
	var exit *exec.ExitError
	switch err := ssh.Run(); {
	case errors.Is(err, exec.ErrNotFound):
		return fault.New(fault.Unavailable, "%s is reached by SSH, but ssh is not installed", host.GetHost()).Try("install OpenSSH's client, or use warren console")
	case ctx.Err() != nil:
		return lost
	case !errors.As(err, &exit):
		return err
	case exit.Exited() && exit.ExitCode() != int(lost):
		return exitCode(exit.ExitCode())
	}
	if why := tunnel.EndReason(); why != nil {
		fmt.Fprintln(a.err, fault.Format(why))
	}
	return lost
}

func (f shellFlags) sshArgs(proxy, host string, argv []string) []string {
	// A shared connection would outlive this session.
	args := []string{"-o", "ProxyCommand=" + proxy, "-o", "ControlPath=none", "-o", "CanonicalizeHostname=no", "-l", f.user}
	if f.tty {
		args = append(args, "-tt")
	} else if len(argv) > 0 {
		args = append(args, "-T")
	}
	if f.noInput {
		args = append(args, "-n")
	}
	args = append(args, "--", host)
	for _, word := range argv { // sshd hands them to a shell
		args = append(args, shellword.POSIX(word))
	}
	return args
}

// proxyHost connects standard input and output to the SSH port of an adopted host.
func (a *app) proxyHost(ctx context.Context, c *client.Local, host, user string) (err error) {
	if user == "" {
		if user, err = currentUser(); err != nil {
			return err
		}
	}
	tunnel, err := hostshell.Open(ctx, c, client.SessionRequest{Device: host, User: user})
	if err != nil {
		return err
	}
	defer tunnel.Close()
	conn, err := tunnel.Connect(ctx, nil)
	if err != nil {
		return err
	}
	if a.carrySSH(conn) {
		return nil
	}
	return tunnel.EndReason()
}

// carrySSH copies between ssh and conn until either ends, and reports whether ssh did.
func (a *app) carrySSH(conn io.ReadWriteCloser) bool {
	defer conn.Close()
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGPIPE) // as in serveSSH
	bySSH := make(chan bool, 2)
	// Both goroutines end with the process.
	go func() {
		_, err := io.Copy(conn, a.in)
		bySSH <- err == nil
	}()
	go func() {
		_, _ = io.Copy(a.out, conn)
		bySSH <- false
	}()
	return <-bySSH
}
