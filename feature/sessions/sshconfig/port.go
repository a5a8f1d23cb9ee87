package sshconfig

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// DefaultPort is the port that ssh uses unless another is configured.
const DefaultPort = 22

// ParentPort returns the port on the command line of the ssh that started this process. It is
// needed because configurations written by earlier versions do not pass the port to the proxy. It
// returns DefaultPort if the command line has no port, or if the system has no /proc.
func ParentPort() uint16 {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", os.Getppid()))
	args := strings.Split(string(line), "\x00")
	if port, err := strconv.ParseUint(findPortArg(args[1:]), 10, 16); err == nil && filepath.Base(args[0]) == "ssh" {
		return uint16(port)
	}
	return DefaultPort
}

// findPortArg returns the first port among the arguments of ssh(1), or "". Options may come before
// and after the destination, and end at the remote command.
func findPortArg(args []string) string {
	const flagsWithValue = "BDEFIJLOPQRSWbceilmopw"
	hasDestination := false
	acceptsOptions := true

	for i := 0; i < len(args); i++ {
		arg := args[i]
		// The first argument that is no option is the destination, which may be a URL with a port.
		// The second begins the remote command.
		if !acceptsOptions || !strings.HasPrefix(arg, "-") {
			if hasDestination {
				break
			}
			if u, err := url.Parse(arg); err == nil && u.Scheme == "ssh" && u.Port() != "" {
				return u.Port()
			}
			hasDestination = true
			continue
		}

		// An option's value is either the rest of its argument, as in -p22, or the next argument.
		acceptsOptions = arg != "--"
		flagIndex := strings.IndexAny(arg, flagsWithValue)
		if flagIndex < 0 {
			continue
		}
		value := arg[flagIndex+1:]
		if value == "" && i+1 < len(args) {
			i++
			value = args[i]
		}

		if arg[flagIndex] == 'p' {
			return value
		}
		if keyword, values := parseLine(value); arg[flagIndex] == 'o' && keyword == "port" && len(values) > 0 {
			return values[0]
		}
	}
	return ""
}
