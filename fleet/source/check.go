package source

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"connectrpc.com/connect/v2"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

// The limits of a source.
const (
	MaxEvery   = 24 * time.Hour
	MaxPollers = 8
	MaxSecret  = 8 << 10
	maxTarget  = 2 << 10
	maxOption  = 8 << 10
)

// RepeatEvery is how often a poller reports a device at least. Where it polls less often it
// repeats the last reading, since a series ends after five silent minutes.
const RepeatEvery = 2 * time.Minute

// Every is how often a source is polled.
func Every(s *agentlessv1.Source) time.Duration { return milliseconds(s.GetEveryMs()) }

// UsualEvery is the interval of a source that was given none.
func UsualEvery(k *agentlessv1.Kind) time.Duration {
	return cmp.Or(milliseconds(k.GetEveryMs()), time.Minute)
}

func milliseconds(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }

// Check refuses, with an error for people, a source that its kind could not poll. k is nil
// for an unknown kind.
func Check(k *agentlessv1.Kind, s *agentlessv1.Source) error {
	if k == nil {
		var names []string
		for _, known := range Kinds() {
			names = append(names, known.GetName())
		}
		return invalid("one of "+strings.Join(names, ", "), "there is no kind of source %.40q", s.GetKind())
	}
	if len(s.GetTarget()) > maxTarget || !identity.ValidText(s.GetTarget(), maxTarget) {
		return invalid("a target such as "+k.GetExample(), "the target has to be printable text of at most %d bytes", maxTarget)
	}
	if _, err := ParseTarget(k, s.GetTarget()); err != nil {
		return invalid("a target such as "+k.GetExample(), "the target of the %s source cannot be used: %w", k.GetName(), err)
	}
	if least := cmp.Or(milliseconds(k.GetMinEveryMs()), time.Second); Every(s) < least || Every(s) > MaxEvery {
		return invalid(fmt.Sprintf("--every %s", UsualEvery(k)), "a %s source is polled at most every %s and at least once a day", k.GetName(), least)
	}
	for _, name := range slices.Sorted(maps.Keys(s.GetOptions())) {
		o := OptionOf(k, name)
		if o == nil {
			return invalid("warren sources kinds "+k.GetName(), "a %s source has no option --%.40s", k.GetName(), name)
		}
		if err := checkOption(o, s.GetOptions()[name]); err != nil {
			return invalid("warren sources kinds "+k.GetName(), "--%s %w", name, err)
		}
	}
	for _, o := range k.GetOptions() {
		if o.GetRequired() && Value(k, s, o.GetName()) == "" {
			return invalid("again with --"+o.GetName(), "a %s source needs --%s: %s", k.GetName(), o.GetName(), o.GetHelp())
		}
	}
	return nil
}

func checkOption(o *agentlessv1.Option, text string) error {
	if len(text) > maxOption || !utf8.ValidString(text) {
		return fmt.Errorf("has to be text of at most %d KiB", maxOption>>10)
	}
	if o.GetType() == agentlessv1.OptionType_OPTION_TYPE_FILE {
		return nil
	}
	values := []string{text}
	if o.GetList() {
		values = strings.Split(text, "\n")
	}
	for _, v := range values {
		if err := checkValue(o, v); err != nil {
			return fmt.Errorf("%.60q %w", v, err)
		}
	}
	return nil
}

func checkValue(o *agentlessv1.Option, v string) error {
	switch matches, _ := regexp.MatchString("^(?:"+cmp.Or(o.GetPattern(), ".+")+")$", v); {
	case !identity.ValidText(v, maxOption):
		return errors.New("has a control character")
	case len(o.GetChoices()) > 0 && !slices.Contains(o.GetChoices(), v):
		return fmt.Errorf("is not one of %s", strings.Join(o.GetChoices(), ", "))
	case !matches:
		return fmt.Errorf("is not %s", cmp.Or(o.GetForm(), "a value"))
	}
	switch o.GetType() {
	case agentlessv1.OptionType_OPTION_TYPE_FLAG:
		if v != "true" {
			return errors.New(`is not "true"`)
		}
	case agentlessv1.OptionType_OPTION_TYPE_NUMBER:
		if _, err := strconv.ParseUint(v, 10, 16); err != nil {
			return errors.New("is not a number from 0 to 65535")
		}
	case agentlessv1.OptionType_OPTION_TYPE_DURATION:
		if d, err := time.ParseDuration(v); err != nil || d <= 0 {
			return errors.New("is not a duration such as 5s")
		}
	case agentlessv1.OptionType_OPTION_TYPE_REGEXP:
		if _, err := regexp.Compile(v); err != nil {
			return fmt.Errorf("is not a regular expression: %w", err)
		}
	default:
	}
	return nil
}

func invalid(hint, format string, args ...any) error {
	return rpc.Refuse(connect.CodeInvalidArgument, hint, format, args...)
}
