package fleet

import (
	"fmt"

	"connectrpc.com/connect"
)

// HintHeader carries what a person should do about an error.
const HintHeader = "Warren-Hint"

// Refuse is an error for people, as the fleet's services return it: what
// happened, and in hint what to do, ready to follow "try: ".
func Refuse(code connect.Code, hint, format string, args ...any) error {
	err := connect.NewError(code, fmt.Errorf(format, args...))
	err.Meta().Set(HintHeader, hint)
	return err
}
