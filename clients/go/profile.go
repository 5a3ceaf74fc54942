package quorate

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
)

// withProfile returns the configuration with the settings of its profile, if it has one.
// docs/dev/client-libraries.md defines the format.
func withProfile(config Config) (Config, error) {
	path := config.Profile
	if path == "" && len(config.Endpoints) == 0 {
		path = os.Getenv("QUORATE_PROFILE")
	}
	if path == "" {
		return config, nil
	}

	text, err := os.ReadFile(path)
	if err != nil {
		return config, newError(CodeInvalidArgument, "cannot read the profile: "+err.Error())
	}
	heading, _, _ := strings.Cut(string(text), "-----BEGIN")
	settings := map[string]string{}
	for _, line := range strings.Split(heading, "\n") {
		name, value, _ := strings.Cut(line, "=")
		settings[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	if settings["endpoints"] == "" {
		return config, newError(CodeInvalidArgument, path+" is not a profile in UTF-8, because it has no line `endpoints = ...`")
	}

	certificate, err := tls.X509KeyPair(text, text)
	if err != nil {
		return config, newError(CodeInvalidArgument, "the profile "+path+" is damaged: "+err.Error())
	}
	config.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: x509.NewCertPool()}
	config.TLS.RootCAs.AppendCertsFromPEM(text)
	if len(config.Endpoints) == 0 {
		config.Endpoints = strings.Split(settings["endpoints"], ",")
	}
	if config.Space == "" {
		config.Space = settings["space"]
	}
	if len(config.ConsulEndpoints) == 0 && settings["consul-endpoints"] != "" {
		config.ConsulEndpoints = strings.Split(settings["consul-endpoints"], ",")
	}
	if config.ConsulToken == "" {
		config.ConsulToken = settings["consul-token"]
	}
	return config, nil
}
