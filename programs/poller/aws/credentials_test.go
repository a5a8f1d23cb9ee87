package aws

import (
	"strings"
	"testing"
)

func TestCredentialsFilesAsPeopleSaveThem(t *testing.T) {
	const keys = "aws_access_key_id = AKID\naws_secret_access_key = se/cr+et=\n"
	const other = "aws_access_key_id = OTHER\naws_secret_access_key = other\n"
	wide := "\xff\xfe" + strings.Join(strings.Split("[default]\r\n"+keys, ""), "\x00") + "\x00"
	for name, c := range map[string]struct{ file, profile, want string }{
		"plain":             {"[other]\n" + other + "[default]\n" + keys, "", "AKID se/cr+et= "},
		"Notepad":           {"\ufeff[default]\r\n" + strings.ReplaceAll(keys, "\n", " \r\n"), "", "AKID se/cr+et= "},
		"PowerShell":        {wide, "", "AKID se/cr+et= "},
		"by hand":           {"; mine\n [ default ] # main\n#aws_access_key_id = OLD\nAWS_Access_Key_ID:\"AKID\"\n\taws_secret_access_key='se/cr+et='  # new", "", "AKID se/cr+et= "},
		"no heading":        {keys, "", "AKID se/cr+et= "},
		"exports":           {"export AWS_ACCESS_KEY_ID=\"AKID\"\nexport AWS_SECRET_ACCESS_KEY=\"s\"\nexport AWS_SESSION_TOKEN=\"to=ken\"", "", "AKID s to=ken"},
		"the only one":      {"[default]\nregion = eu-west-1\n[123_ReadOnly]\n" + keys + "aws_session_token=t", "", "AKID se/cr+et= t"},
		"config file":       {"[default]\n" + other + "[profile prod]\n" + keys, "prod", "AKID se/cr+et= "},
		"several":           {"[a]\n" + keys + "[b]\n" + other, "", "choose one with --profile"},
		"no such profile":   {"[default]\n" + keys, "prod", `no profile "prod"`},
		"single sign-on":    {"[profile a]\nsso_session = s\n[sso-session s]\nsso_start_url = https://example.com", "", "from single sign-on"},
		"role":              {"[default]\nrole_arn = arn:aws:iam::1:role/r\nsource_profile = b\n[b]\n" + keys, "", "from a role"},
		"role of a machine": {"[default]\nrole_arn = arn:aws:iam::1:role/r\ncredential_source = Ec2InstanceMetadata", "", "from a role"},
		"program":           {"[default]\ncredential_process = /bin/keys", "", "from another program"},
		"the console's CSV": {"Access key ID,Secret access key\nAKID,se/cr+et=\n", "", "not a credentials file"},
		"half":              {"[default]\naws_secret_access_key = se/cr\n[prod]\n" + other, "", "not a credentials file"},
		"broken key":        {"aws_access_key_id = AKID\naws_secret_access_key = se/cr et", "", "copy it again"},
	} {
		k, err := readCredentials([]byte(c.file), c.profile)
		got := k.AccessKeyID + " " + k.SecretAccessKey + " " + k.SessionToken
		if err == nil && got != c.want || err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "se/cr")) {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}

func FuzzReadCredentials(f *testing.F) {
	f.Add([]byte("[default]\naws_access_key_id = a\naws_secret_access_key = b"))
	f.Fuzz(func(t *testing.T, file []byte) {
		if c, err := readCredentials(file, ""); err == nil && (c.SecretAccessKey == "" || strings.ContainsAny(c.AccessKeyID+c.SessionToken, " \r\n\x00")) {
			t.Errorf("%v does not fit in a header", c)
		}
	})
}
