package shell

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/shellword"
	"warren/session"
	"warren/session/account"
)

// Limits and defaults of a shell request.
const (
	maxRequest     = 48 << 10
	maxArguments   = 1024
	maxTerm        = 64
	maxVariables   = 32
	maxVariable    = 1 << 10
	defaultTerm    = "xterm"
	defaultColumns = 80
	defaultRows    = 24
)

// unknownFields is the text with which every version refuses a request with newer fields.
const unknownFields = "the device's version does not know all that was asked for"

// tooNew reports whether a holder refused a request for fields it does not know.
func tooNew(err error) bool { return err != nil && strings.Contains(err.Error(), unknownFields) }

// Holds reports whether a payload asks for a held terminal, which outlives its session.
func Holds(payload []byte) bool {
	r, err := decodeRequest(payload)
	return err == nil && r.hold
}

// request is a validated ShellRequest, with defaults filled in.
type request struct {
	argv        []string // empty: the login shell
	terminal    bool
	term        string
	columns     uint16
	rows        uint16
	hasSize     bool     // columns and rows were given, and are not the defaults
	environment []string // "NAME=value", sorted, allowed names only

	command       string                // for the login shell's -c
	modes         map[uint32]uint32     // SSH's terminal modes, by opcode
	agentListener bool                  // run nothing, but listen as a forwarded SSH agent
	agentSocket   string                // becomes SSH_AUTH_SOCK
	hold          bool                  // keep the terminal running after its session
	resume        *warrenv1.ShellResume // attach to a terminal that was kept, if not nil
	watch         bool                  // with resume: attach read-only
}

// decodeRequest parses and validates the payload of a session offer. Errors wrap
// session.ErrInvalid.
func decodeRequest(b []byte) (request, error) {
	var m warrenv1.ShellRequest
	if len(b) > maxRequest {
		return request{}, invalidRequest("the command and its environment take %d bytes, and the limit is %d", len(b), maxRequest)
	}
	if err := (proto.UnmarshalOptions{RecursionLimit: 4}).Unmarshal(b, &m); err != nil {
		return request{}, fmt.Errorf("decode shell request: %w", errors.Join(session.ErrInvalid, err))
	}
	if len(m.ProtoReflect().GetUnknown()) > 0 {
		return request{}, invalidRequest(unknownFields)
	}

	r := request{
		argv: m.GetArgv(), terminal: m.GetTerminal(), term: m.GetTerm(),
		columns: clampDimension(int(min(m.GetColumns(), maxDimension))), rows: clampDimension(int(min(m.GetRows(), maxDimension))),
		command: string(m.GetCommand()), modes: m.GetModes(), agentListener: m.GetAgentListener(), agentSocket: m.GetAgentSocket(),
		hold: m.GetHold(), resume: m.GetResume(), watch: m.GetWatch(),
	}
	switch {
	case r.command != "" && len(r.argv) > 0:
		return request{}, invalidRequest("both a command line and arguments")
	case strings.ContainsRune(r.command+r.agentSocket, 0):
		return request{}, invalidRequest("the command line or the agent's socket holds a zero byte")
	case (r.hold || r.resume != nil) && !r.terminal:
		return request{}, invalidRequest("only a terminal can be held or resumed")
	case r.watch && r.resume == nil:
		return request{}, invalidRequest("no terminal to watch is named")
	case len(r.argv) > maxArguments:
		return request{}, invalidRequest("%d arguments, want at most %d", len(r.argv), maxArguments)
	case len(r.argv) > 0 && r.argv[0] == "":
		return request{}, invalidRequest("the command has no name")
	case !validTermName(r.term):
		return request{}, invalidRequest("terminal type %.80q", r.term)
	}
	for _, a := range r.argv {
		if strings.ContainsRune(a, 0) {
			return request{}, invalidRequest("an argument holds a zero byte")
		}
	}

	for name, value := range Portable(m.GetEnvironment()) {
		if !allowedVariable(name, value) {
			return request{}, invalidRequest("variable %.80q", name)
		}
		r.environment = append(r.environment, name+"="+value)
	}
	sort.Strings(r.environment)

	if r.term == "" {
		r.term = defaultTerm
	}
	r.hasSize = r.columns > 0 && r.rows > 0
	if !r.hasSize {
		r.columns = defaultColumns
		r.rows = defaultRows
	}
	return r, nil
}

// throughShell rewrites a request and its payload so that the user's login shell runs the command.
func throughShell(req request, payload []byte, user account.Account) (request, []byte, error) {
	line := cmp.Or(req.command, shellword.POSIX(req.argv...))
	if line == "" {
		return req, payload, nil
	}
	req.argv = user.ThroughShell(line)
	req.command = ""

	var m warrenv1.ShellRequest
	if err := proto.Unmarshal(payload, &m); err != nil {
		return req, nil, err
	}
	m.Argv = req.argv
	m.Command = nil
	payload, err := proto.Marshal(&m)
	return req, payload, err
}

func invalidRequest(format string, a ...any) error {
	return fmt.Errorf(format+": %w", append(a, session.ErrInvalid)...)
}

// Portable returns the environment without the LC_ variables for which some device would refuse the
// session; sshd likewise skips variables that it does not accept. Such variables are defined by
// users, or by programs that pass data through ssh.
func Portable(environment map[string]string) map[string]string {
	kept := maps.Clone(environment)
	maps.DeleteFunc(kept, func(name, value string) bool {
		return strings.HasPrefix(name, "LC_") && !allowedVariable(name, value)
	})

	// If there are still too many, drop LC_ variables from the end of the alphabet.
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(kept))) {
		if len(kept) <= maxVariables {
			break
		}
		if strings.HasPrefix(name, "LC_") {
			delete(kept, name)
		}
	}
	return kept
}

// allowedVariable reports whether a caller may set a variable. The list is closed, so that no
// variable can take control of a program or the dynamic linker.
func allowedVariable(name, value string) bool {
	if len(value) > maxVariable || strings.ContainsRune(value, 0) {
		return false
	}
	if name == "LANG" || name == "COLORTERM" || name == "GIT_PROTOCOL" {
		return true
	}

	category, ok := strings.CutPrefix(name, "LC_")
	if !ok || category == "" || len(category) > 20 {
		return false
	}
	for _, c := range []byte(category) {
		if (c < 'A' || c > 'Z') && c != '_' {
			return false
		}
	}
	return true
}

// validTermName reports whether s is safe as TERM: a name in the terminfo database, never a path.
func validTermName(s string) bool {
	if len(s) > maxTerm || strings.HasPrefix(s, ".") {
		return false
	}

	for _, c := range []byte(s) {
		isLower := 'a' <= c && c <= 'z'
		isUpper := 'A' <= c && c <= 'Z'
		isDigit := '0' <= c && c <= '9'
		isAlphanumeric := isLower || isUpper || isDigit
		if !isAlphanumeric && !strings.ContainsRune("-_.+", rune(c)) {
			return false
		}
	}
	return true
}
