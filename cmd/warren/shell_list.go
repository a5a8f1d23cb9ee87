package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/feature/sessions/terminal"
	"warren/node/client"
	"warren/node/fault"
)

// detachedWait is how long a list of sessions waits for other devices' terminals.
const detachedWait = 2 * time.Second

type terminalJSON struct {
	ID      string `json:"id"`
	Device  string `json:"device"`
	OSUser  string `json:"os_user"`
	Program string `json:"program"`
	// State is `attached`, `detached`, `exited`, or `offered` for a colleague's terminal that you can take over.
	State string `json:"state"`
	Since string `json:"since"`
	// Expires is empty while the terminal is attached.
	Expires string `json:"expires"`
}

// listTerminals prints what can be resumed on a device, or anywhere.
func (a *app) listTerminals(ctx context.Context, c *client.Local, device, via string) error {
	r, err := c.Terminals.List(ctx, &warrenv1.ListTerminalsRequest{Device: device, Via: via})
	if err != nil {
		return err
	}
	out := []terminalJSON{}
	var rows [][]string
	for _, t := range r.GetTerminals() {
		since := millis(t.GetSince())
		j := terminalJSON{ID: t.GetId(), Device: t.GetDevice(), OSUser: t.GetOsUser(), Program: t.GetProgram(), State: "attached", Since: fine(since)}
		if t.GetDetached() != 0 {
			j.State, j.Expires = "detached", fine(millis(t.GetDetached()).Add(terminal.KeepDetached))
		}
		if t.GetOffered() {
			j.State = "offered"
		}
		if t.GetExited() {
			j.State = "exited"
		}
		out = append(out, j)
		rows = append(rows, []string{short(j.ID), j.Device, j.OSUser, j.Program, j.State, clock(since)})
	}
	if silent := r.GetUnreachable(); len(silent) > 0 {
		defer a.say("No answer from %s, where you may have terminals.", strings.Join(silent, ", "))
	} else if len(rows) == 0 && !a.json {
		a.say("There are no terminals to resume.")
	}
	switch {
	case a.json:
		// JSON of shell --list: Devices that do not answer are named on standard error.
		return a.printJSON(out)
	case len(rows) == 0:
		return nil
	}
	return a.table([]string{"ID", "ON", "AS", "PROGRAM", "STATE", "SINCE"}, rows)
}

// findTerminal finds the terminal whose ID, or whose last session's, starts with word.
func findTerminal(ctx context.Context, c *client.Local, device, via, word string) (*warrenv1.HeldTerminal, error) {
	r, err := c.Terminals.List(ctx, &warrenv1.ListTerminalsRequest{Device: device, Via: via})
	if err != nil {
		return nil, err
	}
	var found []*warrenv1.HeldTerminal
	for _, t := range r.GetTerminals() {
		if prefix := strings.ToLower(word); strings.HasPrefix(t.GetId(), prefix) || strings.HasPrefix(t.GetSession(), prefix) {
			found = append(found, t)
		}
	}
	switch silent := r.GetUnreachable(); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return nil, fault.New(fault.Invalid, "%d terminals begin with %.40q", len(found), word).Try("more of the ID, from warren shell --list --json")
	case len(silent) > 0:
		return nil, fault.New(fault.Unavailable, "terminal %.40q was not found, and there is no answer from %s", word, strings.Join(silent, ", ")).Try("warren ping %s", silent[0])
	}
	return nil, fault.New(fault.NotFound, "you have no terminal %.40q to resume", word).Try("%s", strings.TrimSpace("warren shell --list "+device))
}

// completeTerminals completes the value of --resume.
func (a *app) completeTerminals(cmd *cobra.Command, given []string, _ string) ([]string, cobra.ShellCompDirective) {
	return askBriefly(cmd.Context(), a, func(ctx context.Context, c *client.Local) (ids []string) {
		device, _ := deviceAndCommand(given)
		r, _ := c.Terminals.List(ctx, &warrenv1.ListTerminalsRequest{Device: device})
		for _, t := range r.GetTerminals() {
			ids = append(ids, short(t.GetId())+"\t"+t.GetDevice())
		}
		return ids
	}), cobra.ShellCompDirectiveNoFileComp
}

// allSessions are this machine's sessions, and the caller's detached terminals on
// those devices that answer soon.
func allSessions(ctx context.Context, c *client.Local) (*warrenv1.ListSessionsResponse, error) {
	r, err := c.Sessions.List(ctx, &warrenv1.ListSessionsRequest{})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, detachedWait)
	defer cancel()
	held, _ := c.Terminals.List(ctx, &warrenv1.ListTerminalsRequest{}) // only technicians have any
	r.Sessions = client.WithDetached(r.GetSessions(), held.GetTerminals(), "out")
	return r, nil
}
