package access

import (
	"os"
	"strings"

	"github.com/quorate/quorate/desired/channel"
)

// NewChannelFetcher fetches kops channels from the hosts that this process's environment allows.
func NewChannelFetcher() channel.Fetch {
	return channel.NewFetcher(os.Getenv("AWS_ENDPOINT_URL"), strings.Fields(os.Getenv("QUORATE_CHECKSUM_HOSTS"))...)
}

// Channels fetches kops channels.
func (p *Provider) Channels() channel.Fetch {
	if replaced := p.cfg.Environment.Channel; replaced != nil {
		return replaced
	}
	return NewChannelFetcher()
}
