package sshconfig

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// DefaultPort is the port that ssh asks for unless it is told another.
const DefaultPort = 22

// ParentPort is the port on the command line of the ssh that has started this process.
// Configurations from earlier versions do not pass it on. It is DefaultPort where there
// is none, or the system has no /proc.
func ParentPort() uint16 {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", os.Getppid()))
	args := strings.Split(string(line), "\x00")
	if port, err := strconv.ParseUint(portIn(args[1:]), 10, 16); err == nil && filepath.Base(args[0]) == "ssh" {
		return uint16(port)
	}
	return DefaultPort
}

// portIn finds the first port among the arguments of ssh(1). Options stand before and
// after the destination, and end at the command.
func portIn(args []string) string {
	const withValue = "BDEFIJLOPQRSWbceilmopw"
	hasDestination := false
	hasOptions := true
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if !hasOptions || !strings.HasPrefix(arg, "-") {
			if hasDestination {
				break
			}
			if u, err := url.Parse(arg); err == nil && u.Scheme == "ssh" && u.Port() != "" {
				return u.Port()
			}
			hasDestination = true
			continue
		}
		hasOptions = arg != "--"
		at := strings.IndexAny(arg, withValue)
		if at < 0 {
			continue
		}
		value := arg[at+1:]
		if value == "" && i+1 < len(args) {
			i++
			value = args[i]
		}
		if arg[at] == 'p' {
			return value
		}
		if keyword, values := parseLine(value); arg[at] == 'o' && keyword == "port" && len(values) > 0 {
			return values[0]
		}
	}
	return ""
}
