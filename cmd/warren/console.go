package main

import (
	"context"
	"errors"
	"fmt"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newConsole(a *app) *cobra.Command {
	var noOpen bool
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Open the console in a browser",
		Long: `Open the console in your browser, and print its address in case no browser
opens. The address works once, within five minutes. That browser tab can then do
what you can do on the command line, for twelve hours.`,
		Example: "  warren console\n  warren console --no-open",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			return a.enter(ctx, c, "", noOpen)
		}),
	}
	cmd.Flags().BoolVar(&noOpen, "no-open", false, "only print the address")
	cmd.AddCommand(newConsolePublish(a), newConsolePair(a), newConsolePasskeys(a))
	return cmd
}

// enter lets a browser in, at a page of the console; empty is the first.
func (a *app) enter(ctx context.Context, c *client.Local, page string, noOpen bool) error {
	address := func() (string, error) {
		in, err := c.Console.Enter(ctx, &warrenv1.EnterRequest{})
		if err != nil || page == "" {
			return in.GetUrl(), err
		}
		return in.GetUrl() + "&to=" + page, nil
	}
	url, err := address()
	if err != nil {
		return err
	}
	if a.json {
		// JSON of console, desktop: `url` is the page's one-time address.

		// JSON of sessions watch: This is printed only for a desktop, and `url` is the page's one-time
		// address.
		return a.printJSON(map[string]string{"url": url})
	}
	if _, err := fmt.Fprintln(a.out, url); err != nil || noOpen || !hasDisplay() {
		return err
	}
	// Each lets one browser in: the one that is opened has its own, so that the
	// one printed goes on to work.
	if url, err = address(); err != nil {
		return err
	}
	return a.browse(ctx, url, "console", "console")
}

// hasDisplay reports whether a browser could show itself.
func hasDisplay() bool {
	return runtime.GOOS != "linux" || os.Getenv("DISPLAY") != "" || os.Getenv("WAYLAND_DISPLAY") != ""
}

// redirectLife is how long the file that leads to the console stays: a browser
// that has to start first takes a while.
const redirectLife = 10 * time.Second

// redirectFolder is where the file that leads to the console lies. A browser
// from a snap has a /tmp of its own and sees nothing hidden, but what else the
// user has in their home.
func redirectFolder(snaps bool, uid int, home string) string {
	homeIsUnusable := !filepath.IsAbs(home) || strings.Contains(home, "/.")
	if !snaps || uid == 0 || homeIsUnusable {
		return os.TempDir()
	}
	return home
}

// hasSnaps reports whether programs of this machine may be snaps.
func hasSnaps() bool {
	for _, folder := range []string{"/snap/bin", "/var/lib/snapd/snap/bin"} {
		if _, err := os.Stat(folder); err == nil {
			return true
		}
	}
	return false
}

// browse opens url through a file that only this user reads: an address in the
// arguments of a program is there for all to see.
func (a *app) browse(ctx context.Context, url, what, command string) error {
	home, _ := os.UserHomeDir()
	folder, err := os.MkdirTemp(redirectFolder(hasSnaps(), os.Getuid(), home), "warren-console-")
	if err != nil {
		return fault.New(fault.Internal, "create the file that leads to the page: %w", err).Try("warren %s --no-open", command)
	}
	defer func() { _ = os.RemoveAll(folder) }()
	file := filepath.Join(folder, "console.html")
	ctx, stop := untilSignal(ctx) // the file goes in any case
	defer stop()
	page := fmt.Sprintf("<!doctype html><meta charset=\"utf-8\"><meta name=\"referrer\" content=\"no-referrer\">"+
		"<meta http-equiv=\"refresh\" content=\"0;url=%s\"><title>warren</title>\n", html.EscapeString(url))
	if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
		return fault.New(fault.Internal, "write the file that leads to the page: %w", err).Try("warren %s --no-open", command)
	}
	switch err := openFile(ctx, file); {
	case errors.Is(err, exec.ErrNotFound):
		return nil // the address is there
	case err != nil:
		return fault.New(fault.Unavailable, "%w", err).Try("warren %s --no-open", command)
	}
	a.say("Opening the %s in your browser. If nothing happens, open the address above.", what)
	select {
	case <-time.After(redirectLife):
	case <-ctx.Done():
	}
	return nil
}
