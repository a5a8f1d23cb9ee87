package jobs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/fleet/job/action"
	"warren/fleet/job/runner"
	"warren/fleet/patch"
	"warren/fleet/script"
	"warren/fleet/update"
	"warren/gateway/wake"
)

// builtinActions returns the actions that this feature adds to the runner.
func builtinActions() []job.Action {
	return slices.Concat(
		patch.Actions(),
		action.System(),
		action.Polled(),
		[]job.Action{action.Wake(wake.Send), update.Action(nodeToUpdate), powerOnAction()},
	)
}

// permitWork returns a refusal if this machine must not run w. In particular, a demo machine
// refuses actions and starter scripts that would change the computer on which it runs. It still
// runs its user's own commands and scripts.
func (js *Jobs) permitWork(w *jobv1.Work) error {
	if err := permitOnSystem(runtime.GOOS, w); err != nil {
		return err
	}

	// A marker in the state folder identifies a demo machine. If the marker cannot be checked, the
	// machine counts as a demo machine too.
	_, err := os.Lstat(js.machine.Files.Dir().Demo())
	switch isDemo := !errors.Is(err, fs.ErrNotExist); {
	case isDemo && script.ChangesMachine(w):
		return &runner.Refusal{
			Reason: "this is a demo machine, which runs on your own computer, so it refuses starter scripts that would change that computer",
			Hint:   "again with the parameter DRY_RUN=yes",
		}
	case w.GetAction() == nil:
		return nil
	case !isDemo && w.GetAction().GetName() == action.Secure:
		return js.permitSecure(w.GetAction())
	case !isDemo:
		return permitUpdate(w.GetAction())
	}

	// The remaining case is an action on a demo machine.
	return &runner.Refusal{
		Reason: "this is a demo machine, which runs on your own computer, so it refuses actions that would change that computer",
		Hint:   "warren run tag:kiosk -- uptime",
	}
}

// permitOnSystem refuses built-in work that is meant for another operating system. system is this
// machine's GOOS.
func permitOnSystem(system string, w *jobv1.Work) error {
	const macHint = "warren run with a command or script of your own"
	if system == "darwin" && script.IsStarter(w) {
		return &runner.Refusal{Reason: "this machine runs macOS, and starter scripts are for Linux and Windows", Hint: macHint}
	}
	if a := w.GetAction(); system == "darwin" && a != nil && a.GetName() != action.WakeName {
		return &runner.Refusal{Reason: fmt.Sprintf("this machine runs macOS, and %.64s works only on Linux and Windows", a.GetName()), Hint: macHint}
	}

	// The counterpart is the starter script that does the same on this system.
	counterpart := script.Counterpart(w, system)
	if counterpart == "" {
		return nil
	}

	reason := "this machine runs Linux, and the starter script is for Windows"
	if system == script.Windows {
		reason = "this machine runs Windows, and the starter script is for Linux"
	}
	return &runner.Refusal{Reason: reason, Hint: "--library " + counterpart}
}

// permitSecure refuses to lock or erase a controller. It also refuses to lock the accounts of a
// computer on which a node is only being tried out.
func (js *Jobs) permitSecure(a *jobv1.Action) error {
	switch {
	case js.machine.Options.Loopback && action.Locks(a):
		return &runner.Refusal{Reason: "this node runs with --loopback, so it does not lock the accounts of its computer", Hint: "again without the option lock"}
	case js.machine.Trust().IsController(js.machine.ID):
		return &runner.Refusal{Reason: "a controller is neither locked nor erased", Hint: "warren revoke"}
	}
	return nil
}
