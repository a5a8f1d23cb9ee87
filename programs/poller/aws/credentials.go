package aws

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/aws/smithy-go/aws-http-auth/credentials"

	"warren/internal/textfile"
)

// readCredentials returns a profile's keys from a credentials or config file of the AWS CLI. If
// name is empty, it takes the profile "default", or else the only profile with keys. No error
// quotes the file.
func readCredentials(file []byte, name string) (credentials.Credentials, error) {
	profiles := readProfiles(string(textfile.DecodeLenient(file)))
	profile := profiles[cmp.Or(name, "default")]
	if name == "" && !hasCredentials(profile) {
		found := 0
		for _, p := range profiles {
			if hasCredentials(p) {
				profile = p
				found++
			}
		}
		if found > 1 {
			return credentials.Credentials{}, errors.New("the credentials file has several profiles and no default; choose one with --profile")
		}
	}

	c := credentials.Credentials{
		AccessKeyID: profile["aws_access_key_id"], SecretAccessKey: profile["aws_secret_access_key"],
		SessionToken: cmp.Or(profile["aws_session_token"], profile["aws_security_token"]),
	}
	switch all := c.AccessKeyID + c.SecretAccessKey + c.SessionToken; {
	case profile == nil && name != "":
		return c, fmt.Errorf("the credentials file has no profile %q; check --profile", name)
	// A profile with a role is refused even if it has keys, since warren does not assume roles.
	case profile["role_arn"] != "", c.AccessKeyID == "" && indirectSource(profile) != "":
		return c, fmt.Errorf("the profile gets its credentials from %s, which warren does not use; give a profile with the access key of an IAM user", indirectSource(profile))
	case c.AccessKeyID == "" || c.SecretAccessKey == "":
		return c, errors.New("the secret is not a credentials file of the AWS CLI, whose profile has a line for aws_access_key_id and one for aws_secret_access_key")
	case strings.ContainsFunc(all, func(r rune) bool { return r <= ' ' || r > '~' }):
		return c, errors.New("a key in the credentials file has a space or an unusual character; copy it again")
	}
	return c, nil
}

// hasCredentials reports whether a profile is meant to give credentials. That includes a damaged
// profile, since falling back to another profile might use another account.
func hasCredentials(profile map[string]string) bool {
	_, hasID := profile["aws_access_key_id"]
	_, hasSecret := profile["aws_secret_access_key"]
	return hasID || hasSecret || indirectSource(profile) != ""
}

// indirectSource names the place from which a profile without keys of its own gets its credentials.
// It returns "" if the profile names none.
func indirectSource(profile map[string]string) string {
	switch {
	case profile["role_arn"] != "":
		return "a role"
	case profile["sso_session"]+profile["sso_account_id"]+profile["login_session"] != "":
		return "single sign-on"
	case profile["credential_process"] != "":
		return "another program"
	}
	return ""
}

// readProfiles parses the file into a map from each profile's name to its settings. Settings before
// the first heading belong to the default profile.
func readProfiles(text string) map[string]map[string]string {
	profiles := map[string]map[string]string{}
	name := "default"
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line = strings.TrimSpace(line)
		if heading, found := strings.CutPrefix(line, "["); found {
			heading, _, _ = strings.Cut(heading, "]")
			name = strings.Trim(strings.TrimPrefix(strings.TrimSpace(heading), "profile "), ` "'`)
		} else if separator := strings.IndexAny(line, "=:"); separator > 0 && line[0] != '#' && line[0] != ';' {
			if profiles[name] == nil {
				profiles[name] = map[string]string{}
			}

			value := line[separator+1:]
			for _, comment := range []string{" #", " ;", "\t#", "\t;"} {
				value, _, _ = strings.Cut(value, comment)
			}
			key := strings.TrimPrefix(strings.ToLower(strings.TrimSpace(line[:separator])), "export ")
			profiles[name][key] = strings.Trim(strings.TrimSpace(value), `"'`)
		}
	}
	return profiles
}
