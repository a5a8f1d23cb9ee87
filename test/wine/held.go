//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// held keeps one terminal open through all that ends the service's process, and then
// uninstalls. It leaves the machine installed as it found it.
func (o *office) held(ctx context.Context) error {
	screen, err := os.Create(o.path("held.out"))
	if err != nil {
		return err
	}
	defer screen.Close()
	const shell = "cmd <CONIN$ >CONOUT$" // as in typeInto
	cmd := o.verb(ctx, "shell", "desk", "--user", o.user, "-t", "--", "cmd", "/c", shell)
	cmd.Stdout = screen
	cmd.Stderr = screen
	keys, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	detach := sync.OnceFunc(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	defer detach()
	answers := func(line, want string) error {
		if _, err := io.WriteString(keys, line); err != nil {
			return fmt.Errorf("the terminal has ended, showing %q: %w", text(screen.Name()), err)
		}
		return until(ctx, "the terminal shows "+want, func() error {
			if shown := text(screen.Name()); !strings.Contains(shown, want) {
				return fmt.Errorf("it shows %q", shown)
			}
			return nil
		})
	}
	if err := errors.Join(answers("", ">"), answers("set KEPT=same\recho %KEPT%-shell\r", "same-shell")); err != nil {
		return err
	}
	for _, event := range []struct {
		name string
		do   func(context.Context) error
	}{{"killed", o.kill}, {"restarted", o.restart}, {"replaced", o.replace}, {"upgraded", o.upgradeInUse}} {
		if err := event.do(ctx); err != nil {
			return fmt.Errorf("%s: %w", event.name, err)
		}
		if err := answers("echo %KEPT%-"+event.name+"\r", "same-"+event.name); err != nil {
			return err
		}
		// The holder that is there starts the program that is installed now.
		if err := o.terminal(ctx); err != nil {
			return fmt.Errorf("%s: %w", event.name, err)
		}
	}
	detach()
	programs := []string{"hold-terminals", "host-terminal", "cmd.exe", shell}
	for _, words := range programs {
		if process(words) == 0 {
			return fmt.Errorf("%s does not run for the detached terminal", words)
		}
	}
	found := o.version
	o.version = newer
	if err := o.uninstall(ctx); err != nil {
		return err
	}
	for _, words := range programs {
		err := until(ctx, words+" has ended", func() error {
			if process(words) != 0 {
				return errors.New("it runs after the uninstallation")
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if left, _ := filepath.Glob(drive(programFile) + "*"); len(left) > 0 {
		return fmt.Errorf("%s are left", left)
	}
	o.version = found
	return o.again(ctx)
}

// restart stops the service in good order, and starts it again.
func (o *office) restart(ctx context.Context) error {
	before := service()
	if _, err := o.windows(ctx, "net", "stop", "warren"); err != nil {
		return err
	}
	return o.revive(ctx, before)
}

// replace puts another program in the place of the one that runs, and the first back.
func (o *office) replace(ctx context.Context) error {
	for _, version := range []string{newer, o.version} {
		if _, err := o.windows(ctx, o.path(version+".exe"), "install", "--now"); err != nil {
			return err
		}
		o.version = version
		if err := o.present(ctx); err != nil {
			return err
		}
	}
	return nil
}

// upgradeInUse installs the newer MSI, which needs no restart of Windows for that.
func (o *office) upgradeInUse(ctx context.Context) error {
	// Windows tells the older package that it is removed for an upgrade, and Wine does not.
	const upgrading = " UPGRADINGPRODUCTCODE={00000000-0000-0000-0000-000000000001}"
	for _, arguments := range []string{"/x " + o.version + ".msi" + upgrading, "/i " + newer + ".msi"} {
		if _, err := o.msiexec(ctx, arguments, 0); err != nil {
			return err
		}
	}
	defer func(found string) { o.version = found }(o.version)
	o.version = newer
	return o.present(ctx)
}
