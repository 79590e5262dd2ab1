package access

import (
	"os"
	"strings"

	"github.com/quorate/quorate/desired/channel"
)

// NewChannelFetcher returns a function that fetches kops channels from the hosts that the process's environment variables allow.
func NewChannelFetcher() channel.Fetch {
	return channel.NewFetcher(os.Getenv("AWS_ENDPOINT_URL"), allowedHosts()...)
}

// allowedHosts returns the additional hosts from which channels, checksums and image digests may be fetched.
func allowedHosts() []string {
	return strings.Fields(os.Getenv("QUORATE_CHECKSUM_HOSTS"))
}

// Channels returns the function that fetches kops channels, or the replacement that a test or the demo has configured.
func (p *Provider) Channels() channel.Fetch {
	if replaced := p.cfg.Environment.Channel; replaced != nil {
		return replaced
	}
	return NewChannelFetcher()
}
