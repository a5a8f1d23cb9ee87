package action

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/mesh/identity"
)

// The longest key, value and URL of an action for a sensor or a virtual machine, in bytes.
const (
	maxKey   = 128
	maxValue = 256
	maxURL   = 2 << 10
)

// Polled lists the job actions for sensors and virtual machines, which have no agent. The program
// that polls these devices carries the actions out, so here their arguments are only validated.
func Polled() []job.Action {
	do := func(_ context.Context, c job.Call) error {
		return fmt.Errorf("%s is only for devices without an agent", c.GetName())
	}
	return []job.Action{
		{Name: job.SensorSet, Check: checkSensorSettings, Do: do},
		{Name: job.SensorUpdate, Check: checkFirmware, Do: do},
		{Name: job.SensorForget, Check: checkNoArgs, Do: do},
		{Name: job.VMResize, Check: checkResize, Do: do},
		{Name: job.VMTag, Check: checkTag, Do: do},
	}
}

func checkNoArgs(a *jobv1.Action) error {
	if len(a.GetArgs()) > 0 {
		return fmt.Errorf("%s takes no arguments", a.GetName())
	}
	return checkArgsAndOptions(a)
}

func checkSensorSettings(a *jobv1.Action) error {
	if len(a.GetArgs()) == 0 || slices.ContainsFunc(a.GetArgs(), func(arg string) bool { return !strings.Contains(arg, "=") }) {
		return errors.New("settings are given as KEY=VALUE, such as interval=60")
	}

	// The only options allowed are the encrypted passwords, one option for each polling machine.
	var sealed []string
	for name := range a.GetOptions() {
		if strings.HasPrefix(name, job.PasswordsOption) {
			sealed = append(sealed, name)
		}
	}
	if err := checkArgsAndOptions(a, sealed...); err != nil {
		return err
	}
	return checkPairs(a.GetArgs())
}

// checkPairs validates arguments of the form KEY=VALUE or KEY.
func checkPairs(pairs []string) error {
	seen := map[string]bool{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		switch {
		case !isValidKey(key):
			return fmt.Errorf("%.80q is not a key: that is one line of 1 to %d bytes, without spaces around it", key, maxKey)
		case !identity.ValidText(value, maxValue):
			return fmt.Errorf("the value of %.80q is not one line of at most %d bytes", key, maxValue)
		case seen[key]:
			return fmt.Errorf("%.80q is given twice", key)
		}
		seen[key] = true
	}
	return nil
}

// isValidKey reports whether text is one line of 1 to maxKey bytes, without spaces around it.
func isValidKey(text string) bool {
	return text != "" && text == strings.TrimSpace(text) && identity.ValidText(text, maxKey)
}

// checkFirmware validates the version and the optional URL of a sensor's update.
func checkFirmware(a *jobv1.Action) error {
	if args := a.GetArgs(); len(args) != 1 || !isValidKey(args[0]) {
		return fmt.Errorf("an update takes one version of at most %d bytes, such as 1.4.2", maxKey)
	}

	if text, given := a.GetOptions()["url"]; given {
		u, err := url.Parse(text)
		isAbsolute := err == nil && u.Host != "" && u.Scheme != ""
		if !isAbsolute || !identity.ValidText(text, maxURL) || strings.ContainsAny(text, ` "\`) {
			return fmt.Errorf("%.80q is not the URL of a firmware, such as https://example.com/1.4.2.bin", text)
		}
	}
	return checkArgsAndOptions(a, "url")
}

func checkResize(a *jobv1.Action) error {
	options := a.GetOptions()
	for _, name := range []string{"cpus", "memory"} {
		if text, given := options[name]; given {
			if n, err := strconv.ParseUint(text, 10, 31); err != nil || n == 0 {
				return fmt.Errorf("the option %s is a number from 1 on, not %.40q", name, text)
			}
		}
	}

	// Exactly one of the two must be given: the instance type (size), or processors and memory.
	size := options["size"]
	stop := options["stop"]
	switch {
	case len(a.GetArgs()) > 0 || (size == "") == (options["cpus"]+options["memory"] == ""):
		return errors.New("a resize takes either an instance type, or processors and memory")
	case !identity.ValidText(size, maxKey) || strings.Contains(size, " "):
		return fmt.Errorf("%.80q is not an instance type, such as t3.large", size)
	case stop != "" && stop != "true":
		return errors.New("the option stop can only be true")
	case options["force"] != "" && options["force"] != "true":
		return errors.New("the option force can only be true")
	}
	return checkArgsAndOptions(a, "size", "cpus", "memory", "stop", "force")
}

func checkTag(a *jobv1.Action) error {
	pairs := a.GetArgs()
	if removed, given := a.GetOptions()["remove"]; given {
		keys := strings.Split(removed, "\n")
		if len(keys) > MaxArgs || strings.Contains(removed, "=") {
			return fmt.Errorf("tags are removed by their keys alone, at most %d at a time", MaxArgs)
		}
		pairs = slices.Concat(pairs, keys)
	}

	if len(pairs) == 0 {
		return errors.New("there is no tag to set or to remove")
	}
	if err := checkArgsAndOptions(a, "remove"); err != nil {
		return err
	}
	return checkPairs(pairs)
}
