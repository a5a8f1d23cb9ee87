package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"warren/feature"
	"warren/internal/shellword"
	"warren/node/fault"
)

func main() {
	crashLoudly()
	runtime.MemProfileRate = 0 // nothing of warren reads that profile, whose table takes 1.4 MB
	if code, ours := feature.All().RunHelper(os.Args); ours {
		os.Exit(code)
	}
	if restoreTerminal(os.Args) {
		return
	}
	cobra.MousetrapHelpText = "" // else no command runs from a shortcut, the Run box or at login
	restore := useEscapes()
	code := run(os.Args[1:], standard())
	if len(os.Args) == 1 {
		keepWindowOpen()
	}
	restore()
	os.Exit(code)
}

// run is main without the process: it returns the exit code.
func run(args []string, s streams) int {
	root := newRoot(s)
	root.SetArgs(args)
	command, err := root.ExecuteContextC(context.Background())
	if help, _ := command.Flags().GetBool("help"); help && err == nil {
		err = strayCommand(command, nil)
	}
	var exit exitCode
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return int(exit)
	}
	err = located(command, advised(command, err))
	if asked, _ := command.Flags().GetBool("json"); asked {
		printError(s.err, fault.Of(err))
	}
	fmt.Fprintln(s.err, fault.Format(err))
	return fault.ExitCode(err)
}

// printError writes an error for programs, on one line.
func printError(w io.Writer, f *fault.Error) {
	line, err := json.Marshal(map[string]any{"error": struct {
		Kind    string `json:"kind"`
		Message string `json:"message"`
		Hint    string `json:"hint"`
		Reason  string `json:"reason"`
		ID      string `json:"id"`
	}{f.Kind.String(), f.Error(), f.Hint, f.Reason, f.ID}})
	if err == nil {
		fmt.Fprintln(w, string(line))
	}
}

// advised gives an error that does not say what to do the next best: how the
// command is written, or what looks for the cause.
func advised(command *cobra.Command, err error) error {
	f := fault.Of(err)
	switch {
	case f.Hint != "":
		return err
	case f.Kind == fault.Invalid:
		return f.Try("%s --help", command.CommandPath())
	}
	return f.Try("warren doctor")
}

// located gives err with a hint for the state folder that the person named.
func located(command *cobra.Command, err error) error {
	f := fault.Of(err)
	return f.Try("%s", forFolder(command.Root(), f.Hint))
}

// forFolder puts the state folder that the person named into the commands of a
// hint, which would speak to another node without. Those for another machine stay
// as they are.
func forFolder(root *cobra.Command, hint string) string {
	state, _ := root.PersistentFlags().GetString("state")
	elsewhere := []string{" on ", " there", "--help", "warren demo"}
	if state == "" || slices.ContainsFunc(elsewhere, func(word string) bool { return strings.Contains(" "+hint, word) }) {
		return hint
	}
	for _, c := range root.Commands() {
		hint = strings.ReplaceAll(hint, "warren "+c.Name(), "warren --state "+shellword.Quote(state)+" "+c.Name())
	}
	return hint
}

// untilSignal is for commands that have something to tidy up when a person or the
// system ends them.
func untilSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	return signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
}

// exitCode ends the process with a code and no message: a remote command's.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit code %d", int(e)) }
