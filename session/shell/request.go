package shell

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

// Bounds of a request.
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

// unknownFields is how every version refuses a request of a newer one.
const unknownFields = "the device's version does not know all that was asked for"

// TooNew reports whether a device refused a request for fields it does not know.
func TooNew(err error) bool { return err != nil && strings.Contains(err.Error(), unknownFields) }

// Holds reports whether a payload asks for its terminal to be held.
func Holds(payload []byte) bool {
	r, err := decodeRequest(payload)
	return err == nil && r.hold
}

// request is a checked ShellRequest.
type request struct {
	argv        []string // empty: the login shell
	terminal    bool
	term        string
	columns     uint16
	rows        uint16
	sized       bool     // columns and rows are no defaults
	environment []string // "NAME=value", sorted, allowed names only

	command       string // for the login shell's -c
	modes         map[uint32]uint32
	agentListener bool
	agentSocket   string
	hold          bool
	resume        *warrenv1.ShellResume
	watch         bool
}

// decodeRequest reads an offer's request; what it refuses is ErrInvalid.
func decodeRequest(b []byte) (request, error) {
	var m warrenv1.ShellRequest
	if len(b) > maxRequest {
		return request{}, invalid("the command and its environment take %d bytes, and the limit is %d", len(b), maxRequest)
	}
	if err := (proto.UnmarshalOptions{RecursionLimit: 4}).Unmarshal(b, &m); err != nil {
		return request{}, fmt.Errorf("decode shell request: %w", errors.Join(session.ErrInvalid, err))
	}
	if len(m.ProtoReflect().GetUnknown()) > 0 {
		return request{}, invalid(unknownFields)
	}
	r := request{
		argv: m.GetArgv(), terminal: m.GetTerminal(), term: m.GetTerm(),
		columns: side(int(min(m.GetColumns(), maxSide))), rows: side(int(min(m.GetRows(), maxSide))),
		command: string(m.GetCommand()), modes: m.GetModes(), agentListener: m.GetAgentListener(), agentSocket: m.GetAgentSocket(),
		hold: m.GetHold(), resume: m.GetResume(), watch: m.GetWatch(),
	}
	switch {
	case r.command != "" && len(r.argv) > 0:
		return request{}, invalid("both a command line and arguments")
	case strings.ContainsRune(r.command+r.agentSocket, 0):
		return request{}, invalid("the command line or the agent's socket holds a zero byte")
	case (r.hold || r.resume != nil) && !r.terminal:
		return request{}, invalid("only a terminal can be held or resumed")
	case r.watch && r.resume == nil:
		return request{}, invalid("no terminal to watch is named")
	case len(r.argv) > maxArguments:
		return request{}, invalid("%d arguments, want at most %d", len(r.argv), maxArguments)
	case len(r.argv) > 0 && r.argv[0] == "":
		return request{}, invalid("the command has no name")
	case !termName(r.term):
		return request{}, invalid("terminal type %.80q", r.term)
	}
	for _, a := range r.argv {
		if strings.ContainsRune(a, 0) {
			return request{}, invalid("an argument holds a zero byte")
		}
	}
	for name, value := range Portable(m.GetEnvironment()) {
		if !allowedVariable(name, value) {
			return request{}, invalid("variable %.80q", name)
		}
		r.environment = append(r.environment, name+"="+value)
	}
	sort.Strings(r.environment)
	if r.term == "" {
		r.term = defaultTerm
	}
	if r.sized = r.columns > 0 && r.rows > 0; !r.sized {
		r.columns = defaultColumns
		r.rows = defaultRows
	}
	return r, nil
}

func invalid(format string, a ...any) error {
	return fmt.Errorf(format+": %w", append(a, session.ErrInvalid)...)
}

// Portable gives the variables without those LC_ ones that some device would
// refuse a session for: sshd skips what it does not accept, too. They are
// people's own, or of some program that sends its notes through ssh.
func Portable(environment map[string]string) map[string]string {
	kept := maps.Clone(environment)
	maps.DeleteFunc(kept, func(name, value string) bool {
		return strings.HasPrefix(name, "LC_") && !allowedVariable(name, value)
	})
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

// allowedVariable is the closed list of what a caller may set: nothing that a
// program or the dynamic linker takes orders from.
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

// termName keeps TERM a name in the terminfo database, never a path.
func termName(s string) bool {
	if len(s) > maxTerm || strings.HasPrefix(s, ".") {
		return false
	}
	for _, c := range []byte(s) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune("-_.+", rune(c)) {
			return false
		}
	}
	return true
}
