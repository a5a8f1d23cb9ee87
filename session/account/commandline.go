package account

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"
)

// The longest command lines of CreateProcess and of cmd.exe, in UTF-16 units.
const (
	maxCommandLine = 32766
	maxCmdLine     = 8191
)

// ErrArguments means that Windows has no way to hand a program exactly these arguments.
var ErrArguments = errors.New("cannot pass the arguments unchanged")

// commandLine returns the program that Windows must start for path, and argv encoded as a single
// command line. cmd is the path of cmd.exe.
//
// Programs split that string by the rules of CommandLineToArgvW. cmd.exe, which
// also runs every batch file, does not: to it a backslash escapes nothing, and an
// argument that is quoted by those rules can start a second command.
func commandLine(cmd, path string, argv []string) (program, line string, err error) {
	if len(argv) == 0 {
		argv = []string{path}
	}

	// Windows drops dots and spaces from the end of a file's name.
	file := strings.ToLower(strings.TrimRight(path[strings.LastIndexAny(path, `\/`)+1:], ". "))
	limit := maxCommandLine
	switch {
	case strings.Contains(argv[0]+path, `"`) || strings.Contains(file, ":"):
		return "", "", fmt.Errorf("%w: the program's name has a quote or a colon", ErrArguments)
	case strings.HasSuffix(file, ".bat") || strings.HasSuffix(file, ".cmd"):
		line, err = quoteForCmd(slices.Concat([]string{path}, argv[1:]))
		path = cmd
		line = `cmd.exe /d /e:on /v:off /s /c "` + line + `"`
		limit = maxCmdLine
	case file == "cmd.exe":
		line, err = cmdExeLine(argv[1:])
		limit = maxCmdLine
	default:
		line = argv[0] // the program name has no escape sequences
		if strings.ContainsAny(line, " \t") {
			line = `"` + line + `"`
		}
		for _, word := range argv[1:] {
			line += " " + quoteArgument(word)
		}
	}

	if n := len(utf16.Encode([]rune(line))); err == nil && n > limit {
		err = fmt.Errorf("%w: they take %d characters, and the limit is %d", ErrArguments, n, limit)
	}
	return path, line, err
}

// quoteArgument quotes a word for CommandLineToArgvW. Wildcards are quoted too, because the
// runtimes of MinGW and Cygwin expand them otherwise.
func quoteArgument(word string) string {
	if word != "" && !strings.ContainsAny(word, " \t\r\n\v\"'*?[{") {
		return word
	}

	quoted := []byte{'"'}
	backslashes := 0
	for _, c := range []byte(word) {
		if c == '"' {
			quoted = append(quoted, strings.Repeat(`\`, backslashes+1)...)
		}
		backslashes++
		if c != '\\' {
			backslashes = 0
		}
		quoted = append(quoted, c)
	}
	return string(quoted) + strings.Repeat(`\`, backslashes) + `"`
}

// cmdExeLine builds the command line for cmd.exe itself. A single argument after /c or /k is a line
// of cmd's own syntax, as with sh -c. Several arguments are the words of one command.
func cmdExeLine(args []string) (string, error) {
	at := slices.IndexFunc(args, func(a string) bool { return strings.EqualFold(a, "/c") || strings.EqualFold(a, "/k") })
	if at < 0 {
		line, err := quoteForCmd(args)
		return strings.TrimSpace("cmd.exe " + line), err
	}

	options, err := quoteForCmd(slices.Concat([]string{"cmd.exe"}, args[:at], []string{"/s", args[at]}))
	if err != nil {
		return "", err
	}

	rest := args[at+1:]
	if len(rest) != 1 {
		line, err := quoteForCmd(rest)
		return options + ` "` + line + `"`, err
	}
	if strings.ContainsAny(rest[0], "\r\n") {
		return "", fmt.Errorf("%w: cmd.exe reads one line only; join the commands with &", ErrArguments)
	}
	return options + ` "` + rest[0] + `"`, nil
}

// quoteForCmd quotes words so that cmd.exe interprets nothing in them. It rejects a quote, a
// percent sign or a line break, because quoting does not protect these.
func quoteForCmd(words []string) (string, error) {
	quoted := make([]string, len(words))
	for i, word := range words {
		if strings.ContainsAny(word, "\"%\r\n") {
			return "", fmt.Errorf(`%w: cmd.exe would act on the quote, percent sign or line break in %.40q; `+
				`if that is meant, give cmd /c the whole line as one argument`, ErrArguments, word)
		}

		quoted[i] = word
		if word == "" || strings.ContainsFunc(word, func(r rune) bool {
			return r <= ' ' || unicode.IsSpace(r) || strings.ContainsRune("&|<>^()!,;=", r)
		}) {
			quoted[i] = `"` + word + `"`
		}
	}
	return strings.Join(quoted, " "), nil
}
