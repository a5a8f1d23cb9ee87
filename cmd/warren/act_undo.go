package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

func (f *actFlags) addUndo(cmd *cobra.Command) {
	f.undoAfter = span(client.UndoAfter)
	cmd.Flags().StringVar(&f.undo, "undo", "", "a machine that the job cuts off runs this script `FILE` by itself, and the job stops")
	cmd.Flags().Var(&f.undoAfter, "undo-after", "with --undo: how long a machine may be out of reach, 10s to 10m")
}

// undoOf reads the undo script, if there is one, and gives terms a roll-out that it can stop.
func (a *app) undoOf(f *actFlags, terms *jobv1.Terms) (*jobv1.Undo, error) {
	if f.undo == "" {
		return nil, nil
	}
	if f.check != nil || f.trigger != nil {
		return nil, fault.New(fault.Invalid, "checks and remediations cannot have an undo script").Try("again without --undo")
	}
	script, err := a.readScript(f.undo)
	if err != nil {
		return nil, err
	}
	r := cmp.Or(terms.GetRollout(), &jobv1.Rollout{})
	if r.GetCanary() == nil && len(r.GetRings()) == 0 && r.GetParallel() == 0 {
		r.Canary = &jobv1.Amount{Count: 1}
	}
	terms.Rollout, r.StopAt = r, cmp.Or(r.GetStopAt(), &jobv1.Amount{Count: 1})
	return &jobv1.Undo{Script: script, AfterSeconds: wholeSeconds(min(max(f.undoAfter, 0), span(time.Hour)))}, nil
}

// undoWords is empty for nil.
func undoWords(u *jobv1.Undo) string {
	if u == nil {
		return ""
	}
	after := spanWords(time.Duration(u.GetAfterSeconds()) * time.Second)
	return fmt.Sprintf("%s, on a machine that is out of reach for %s", cmp.Or(u.GetScript().GetName(), "a script"), after)
}
