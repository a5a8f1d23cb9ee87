package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/shellword"
	"warren/internal/textfile"
	"warren/node/client"
	"warren/node/fault"
)

// workFlags holds the flags that say which program or script a job runs.
type workFlags struct {
	script, library string
	params, secrets []string
}

func (w *workFlags) add(a *app, cmd *cobra.Command) {
	s := cmd.Flags()
	s.StringVar(&w.script, "script", "", "run this `FILE`, with what follows -- as its arguments; - is standard input")
	s.StringVar(&w.library, "library", "", "run this `SCRIPT` of the library, as NAME or NAME@VERSION")
	_ = cmd.RegisterFlagCompletionFunc("library", func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return a.completing(scriptNames)(cmd, nil, typed)
	})
	s.StringArrayVar(&w.params, "param", nil, "set the environment variable `NAME=VALUE`")
	s.StringArrayVar(&w.secrets, "secret", nil, "pass the environment variable `NAME` sealed to each machine; asks if it is not set here")
}

// workOf reads "SELECTOR... [-- CMD ARG...]". The work names its secrets. That of a
// script of the library has no text yet: act fetches what f names.
func (a *app) workOf(cmd *cobra.Command, args []string, w *workFlags, f *actFlags) (selector []string, work *jobv1.Work, err error) {
	selector, argv := args, []string(nil)
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		selector = args[:dash]
		argv = args[dash:]
	}
	work, verb := &jobv1.Work{}, cmd.CommandPath()
	switch {
	case len(selector) == 0:
		return nil, nil, fault.New(fault.Invalid, "SELECTOR is missing").Try("%s --help", verb)
	case w.library != "" && w.script != "":
		return nil, nil, fault.New(fault.Invalid, "a job runs either --script or --library")
	case cmd.Flags().Changed("library"): // if it is empty, what follows -- is still no command
		if f.library, err = scriptRequest(w.library); err != nil {
			return nil, nil, err
		}
		work.What = &jobv1.Work_Script{Script: &jobv1.Script{Args: argv}}
	case w.script != "":
		script, err := a.readScript(w.script)
		if err != nil {
			return nil, nil, err
		}
		script.Args = argv
		work.What = &jobv1.Work_Script{Script: script}
	case len(argv) == 0 && len(selector) > 1:
		return nil, nil, fault.New(fault.Invalid, "there is no command: it follows --").Try("%s %s -- %s", verb, shellword.Quote(selector[0]), shellword.Quote(selector[1:]...))
	case len(argv) == 0 || argv[0] == "":
		return nil, nil, fault.New(fault.Invalid, "there is nothing to run").Try("%s %s -- CMD, or --script FILE", verb, shellword.Quote(selector[0]))
	default:
		work.What = &jobv1.Work_Command{Command: &jobv1.Command{Argv: argv}}
	}
	return selector, work, w.variables(work)
}

// variables adds parameters and the names of secrets to work.
func (w *workFlags) variables(work *jobv1.Work) error {
	work.Parameters = map[string]string{}
	for _, param := range w.params {
		name, value, ok := strings.Cut(param, "=")
		if !ok || !client.ValidVariable(name) {
			return badFlag("param", param, "NAME=VALUE with a name of letters, digits and underscores")
		}
		work.Parameters[name] = value
	}
	for _, name := range w.secrets {
		if _, twice := work.GetParameters()[name]; twice {
			return fault.New(fault.Invalid, "%s is both a parameter and a secret", name)
		}
	}
	work.Secrets = slices.Compact(slices.Sorted(slices.Values(w.secrets)))
	return checkSecretNames(work.GetSecrets())
}

// checkSecretNames never repeats a wrong one, which may be a value.
func checkSecretNames(names []string) error {
	if slices.ContainsFunc(names, func(name string) bool { return !client.ValidVariable(name) }) {
		return fault.New(fault.Invalid, "--secret takes only the name of a variable: other users can read a command line").
			Try("--secret NAME, with the value in the environment variable NAME or typed when asked")
	}
	return nil
}

// readScript reads a file, or standard input for "-".
func (a *app) readScript(path string) (*jobv1.Script, error) {
	content, err := a.readInput(path, client.MaxWork)
	switch {
	case fault.KindOf(err) == fault.NotFound && !strings.ContainsAny(path, `./\`):
		return nil, fault.Of(err).Try("its full path, or --library %s for a script of the library", shellword.Quote(path))
	case err != nil:
		return nil, err
	case len(content) == 0:
		return nil, fault.New(fault.Invalid, "the script is empty").Try("another file")
	case bytes.HasPrefix(content, []byte("\x7fELF")):
		return nil, fault.New(fault.Invalid, "%s is a compiled program, not a script", path).Try("warren cp, then run it from there")
	case len(content) > client.MaxWork:
		return nil, fault.New(fault.Invalid, "a script may have at most %d KiB", client.MaxWork>>10).Try("warren cp, then run it from there")
	case !isReadByItsMark(content):
		return nil, fault.New(fault.Invalid, "%s is not UTF-8 text", path).Try("save the file as UTF-8")
	}

	script := &jobv1.Script{Text: content}
	if path != "-" {
		script.Name = printable(filepath.Base(path))
	}
	return script, nil
}

// isReadByItsMark reports whether machines will read a script as its byte order mark says, which they
// do not with UTF-16 that lacks one. A script is signed undecoded, since it may hold an archive or be
// in a code page of Windows.
func isReadByItsMark(script []byte) bool {
	return bytes.Equal(textfile.DecodeStored(script), bytes.TrimLeft(textfile.DecodeLenient(script), "\ufeff"))
}

// secretValues takes each from the environment, or asks for it.
func (a *app) secretValues(names []string) (map[string]string, error) {
	if err := checkSecretNames(names); err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, name := range names {
		value := os.Getenv(name)
		if value == "" && a.interactive() {
			fmt.Fprintf(a.err, "Value of %s: ", name)
			typed, err := a.unseenText()
			fmt.Fprintln(a.err)
			if err != nil {
				return nil, fault.New(fault.Invalid, "read the secret %s: %w", name, err)
			}
			value = string(typed)
		}
		if value == "" || !utf8.ValidString(value) {
			return nil, fault.New(fault.Invalid, "the secret %s has no value, or one that is not UTF-8", name).Try("again with the environment variable %s set", name)
		}
		values[name] = value
	}
	return values, nil
}
