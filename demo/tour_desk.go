package demo

import (
	"context"
	"os"
	"os/user"
	"path/filepath"

	warrenv1 "warren/api/warren/v1"
)

// askForHelp opens tickets as the people at two machines would.
func (t *tour) askForHelp() step {
	return together(
		t.members["reception-pc"].command("tickets", "ask", "The card terminal loses its connection", "It happened twice this morning, both times while the printer was running."),
		t.members["office-pc"].command("tickets", "ask", "A new colleague needs an account", "Lena starts on Monday, and needs mail and the shared folder."),
	)
}

// tourScripts are the provider's own scripts, by file name. Neither changes anything.
func tourScripts() map[string]string {
	return map[string]string{
		"largest-folders.sh": "#!/bin/sh\n# List the largest folders below a path, which is the first argument.\ndu -xhd1 \"${1:-/var/log}\" 2>/dev/null | sort -rh | head\n",
		"recent-events.ps1": `<#
.SYNOPSIS
List the newest entries of an event log.
.PARAMETER Log
The event log to read.
#>
param(
    [ValidateSet('System', 'Application')][string]$Log = 'System',
    [int]$Newest = 20
)
Get-WinEvent -LogName $Log -MaxEvents $Newest
`,
	}
}

func (t *tour) addScripts(ctx context.Context) error {
	for name, text := range tourScripts() {
		file := filepath.Join(t.cfg.Dir, name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return err
		}
		if err := t.technician.command("script", "add", file, "--shared")(ctx); err != nil {
			return err
		}
	}
	return nil
}

// leaveTerminalOpen opens a terminal that the console can take over. It stays attached until then,
// or until the tour ends.
func (t *tour) leaveTerminalOpen(context.Context) error {
	me, err := user.Current()
	if err != nil {
		return err
	}

	local := t.technician.client()
	context.AfterFunc(t.ctx, local.Close)
	stream, err := local.Sessions.Shell(t.ctx) // it outlives the step
	if err != nil {
		return err
	}

	open := &warrenv1.ShellOpen{
		Device: "office-pc", User: me.Username, Terminal: true, Hold: true, Term: "xterm-256color", Reason: "Setting up the new colleague's account",
		Window: &warrenv1.WindowSize{Columns: 80, Rows: 24},
	}
	if err := stream.Send(&warrenv1.ShellInput{Input: &warrenv1.ShellInput_Open{Open: open}}); err != nil {
		return err
	}
	_, err = stream.Receive() // that it has opened
	return err
}
