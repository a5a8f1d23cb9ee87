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

// The limits of a source. MaxSecret, maxTarget and maxOption are in bytes.
const (
	MaxInterval = 24 * time.Hour
	MaxPollers  = 8
	MaxSecret   = 8 << 10
	maxTarget   = 2 << 10
	maxOption   = 8 << 10
)

// RepeatInterval is the longest time between a poller's reports of a device. If the poller polls
// less often, it repeats the last reading, because a series ends after five minutes without a
// sample.
const RepeatInterval = 2 * time.Minute

// Interval returns the time between two polls of a source.
func Interval(s *agentlessv1.Source) time.Duration { return fromMilliseconds(s.GetEveryMs()) }

// DefaultInterval returns the polling interval for sources of kind k that were given none.
func DefaultInterval(k *agentlessv1.Kind) time.Duration {
	return cmp.Or(fromMilliseconds(k.GetEveryMs()), time.Minute)
}

func fromMilliseconds(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }

// FieldError is an error of Check that is about one option, or about the target if Option is empty.
type FieldError struct {
	Option string
	Err    error
}

func (e FieldError) Error() string { return e.Err.Error() }
func (e FieldError) Unwrap() error { return e.Err }

// Check returns an error for the user if the target, interval or options of s are not valid for its
// kind k. k is nil if the kind is unknown.
func Check(k *agentlessv1.Kind, s *agentlessv1.Source) error {
	if k == nil {
		var names []string
		for _, known := range Kinds() {
			names = append(names, known.GetName())
		}
		return invalidArgument("one of "+strings.Join(names, ", "), "there is no kind of source %.40q", s.GetKind())
	}

	if len(s.GetTarget()) > maxTarget || !identity.ValidText(s.GetTarget(), maxTarget) {
		return FieldError{Err: invalidArgument("a target such as "+k.GetExample(), "the target has to be printable text of at most %d bytes", maxTarget)}
	}
	if _, err := ParseTarget(k, s.GetTarget()); err != nil {
		return FieldError{Err: invalidArgument("a target such as "+k.GetExample(), "the target of the %s source cannot be used: %w", k.GetName(), err)}
	}
	if minInterval := cmp.Or(fromMilliseconds(k.GetMinEveryMs()), time.Second); Interval(s) < minInterval || Interval(s) > MaxInterval {
		return invalidArgument(fmt.Sprintf("--every %s", DefaultInterval(k)), "a %s source is polled at most every %s and at least once a day", k.GetName(), minInterval)
	}

	for _, name := range slices.Sorted(maps.Keys(s.GetOptions())) {
		option := OptionOf(k, name)
		if option == nil {
			return invalidArgument("warren sources kinds "+k.GetName(), "a %s source has no option --%.40s", k.GetName(), name)
		}
		if err := checkOption(option, s.GetOptions()[name]); err != nil {
			return FieldError{name, invalidArgument("warren sources kinds "+k.GetName(), "--%s %w", name, err)}
		}
	}

	for _, option := range k.GetOptions() {
		if name := option.GetName(); option.GetRequired() && OptionValue(k, s, name) == "" {
			return FieldError{name, invalidArgument("again with --"+name, "a %s source needs --%s: %s", k.GetName(), name, option.GetHelp())}
		}
	}
	return nil
}

func checkOption(option *agentlessv1.Option, text string) error {
	if len(text) > maxOption || !utf8.ValidString(text) {
		return fmt.Errorf("has to be text of at most %d KiB", maxOption>>10)
	}
	if option.GetType() == agentlessv1.OptionType_OPTION_TYPE_FILE {
		return nil
	}

	values := []string{text}
	if option.GetList() {
		values = strings.Split(text, "\n")
	}
	for _, v := range values {
		if err := checkValue(option, v); err != nil {
			return fmt.Errorf("%.60q %w", v, err)
		}
	}
	return nil
}

// checkValue checks one value of an option against the option's choices, pattern and type. The
// error's text continues a sentence that begins with the value.
func checkValue(option *agentlessv1.Option, value string) error {
	switch matches, _ := regexp.MatchString("^(?:"+cmp.Or(option.GetPattern(), ".+")+")$", value); {
	case !identity.ValidText(value, maxOption):
		return errors.New("has a control character")
	case len(option.GetChoices()) > 0 && !slices.Contains(option.GetChoices(), value):
		return fmt.Errorf("is not one of %s", strings.Join(option.GetChoices(), ", "))
	case !matches:
		return fmt.Errorf("is not %s", cmp.Or(option.GetForm(), "a value"))
	}

	switch option.GetType() {
	case agentlessv1.OptionType_OPTION_TYPE_FLAG:
		if value != "true" {
			return errors.New(`is not "true"`)
		}
	case agentlessv1.OptionType_OPTION_TYPE_NUMBER:
		if _, err := strconv.ParseUint(value, 10, 16); err != nil {
			return errors.New("is not a number from 0 to 65535")
		}
	case agentlessv1.OptionType_OPTION_TYPE_DURATION:
		if d, err := time.ParseDuration(value); err != nil || d <= 0 {
			return errors.New("is not a duration such as 5s")
		}
	case agentlessv1.OptionType_OPTION_TYPE_REGEXP:
		if _, err := regexp.Compile(value); err != nil {
			return fmt.Errorf("is not a regular expression: %w", err)
		}
	default:
	}
	return nil
}

func invalidArgument(hint, format string, args ...any) error {
	return rpc.Refuse(connect.CodeInvalidArgument, hint, format, args...)
}
