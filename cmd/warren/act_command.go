package main

import (
	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/shellword"
	"warren/node/fault"
)

// actionCommand is a command that has machines do one built-in action.
type actionCommand struct {
	action string
	// operand names what follows "--"; empty where nothing may. It has to be there
	// unless it is optional.
	operand  string
	optional bool
	// prepare, if set, completes the action from the command's own flags.
	prepare func(*jobv1.Action) error
	flags   actFlags
}

// attach makes cmd run the action.
func (v *actionCommand) attach(a *app, cmd *cobra.Command) *cobra.Command {
	cmd.Args = cobra.ArbitraryArgs
	cmd.ValidArgsFunction = a.completeSelector
	cmd.DisableFlagsInUseLine = true
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		selector := args
		action := &jobv1.Action{Name: v.action, Options: map[string]string{}}
		if dash := cmd.ArgsLenAtDash(); dash >= 0 {
			selector = args[:dash]
			action.Args = args[dash:]
		}
		switch path, last := cmd.CommandPath(), len(selector)-1; {
		case last < 0:
			return fault.New(fault.Invalid, "SELECTOR is missing").Try("%s --help", path)
		case v.operand == "" && len(action.Args) > 0:
			return fault.New(fault.Invalid, "unexpected argument %q", action.Args[0]).Try("%s --help", path)
		case v.operand == "" || v.optional || len(action.Args) > 0:
		case last > 0:
			return fault.New(fault.Invalid, "%s is missing: it follows --", v.operand).
				Try("%s %s -- %s", path, shellword.Quote(selector[:last]...), shellword.Quote(selector[last]))
		default:
			return fault.New(fault.Invalid, "%s is missing", v.operand).Try("%s %s -- %s", path, shellword.Quote(selector[0]), v.operand)
		}
		if v.prepare != nil {
			if err := v.prepare(action); err != nil {
				return err
			}
		}
		return a.act(cmd, selector, &jobv1.Work{What: &jobv1.Work_Action{Action: action}}, &v.flags)
	}
	v.flags.add(cmd)
	return cmd
}
