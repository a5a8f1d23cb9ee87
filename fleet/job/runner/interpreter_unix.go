//go:build unix

package runner

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"warren/fleet/job"
	"warren/internal/safetext"
)

// scriptCheck is a shell script whose arguments are a home folder and programs. It fails unless
// each program can be executed. If the last is a shell, that shell parses the script on standard
// input without running it.
const scriptCheck = `cd -P -- "$1" 2>/dev/null
shift
for program; do
	path=$(command -v -- "$program")
	[ -f "$path" ] && [ -x "$path" ] || { printf 'its interpreter "%s" is missing or not executable' "$program"; exit 1; }
done
case ${path##*/} in
sh | dash | ash) exec "$path" -n ;;
bash) exec "$path" -n -O extglob ;;
esac
`

// checkScript fails if the job's user cannot start the script's interpreter, or if a shell script
// has a syntax error.
func (r *Runner) checkScript(j job.Accepted) error {
	user, err := r.cfg.User(j.GetUser())
	if err != nil {
		return err
	}

	variables := mergeEnvironment(user.Environment, j.Work.GetParameters())
	text := job.ScriptText(j.Work.GetScript().GetText())
	words, err := interpreterOf(j.Work.GetScript(), text, variables)
	if err != nil {
		return err
	}

	script, err := memoryFile("script")
	if err != nil {
		return err
	}
	defer script.Close()
	if _, err := script.WriteAt(text, 0); err != nil {
		return err
	}

	output, err := memoryFile("output")
	if err != nil {
		return err
	}
	defer output.Close()

	argv := append([]string{"sh", "-c", scriptCheck, "warren-job", cmp.Or(user.Home, ".")}, programsOf(words)...)
	process, err := user.Start("/bin/sh", argv, variables, []*os.File{script, output, output})
	if err != nil {
		return err
	}

	timeout := time.AfterFunc(time.Minute, func() { _ = process.Kill() }) // it may have just ended
	defer timeout.Stop()
	state, err := process.Wait()
	if err != nil || state.Success() {
		return err
	}

	message, _ := io.ReadAll(io.NewSectionReader(output, 0, 300)) // only used in the error message
	return errors.New(cmp.Or(safetext.Line(string(message)), state.String()))
}

// programsOf returns the program in a script's #! line and, if that is env, the program that env
// would start.
func programsOf(words []string) []string {
	if filepath.Base(words[0]) != "env" || len(words) < 2 {
		return words[:1]
	}
	arguments, splits := strings.CutPrefix(words[1], "-S")
	if !splits && !strings.HasPrefix(arguments, "-") {
		return words // env treats the rest of the line as one name
	}

	fields := strings.Fields(arguments)
	for i, field := range fields {
		isOptionValue := i > 0 && slices.Contains([]string{"-u", "-C"}, fields[i-1])
		switch {
		case strings.HasPrefix(field, "PATH="), strings.ContainsAny(field, `"'\$`), strings.HasPrefix(field, "--"):
			return words[:1] // only env itself can resolve this
		case !isOptionValue && !strings.HasPrefix(field, "-") && !strings.Contains(field, "="):
			return []string{words[0], field}
		}
	}
	return words[:1]
}
