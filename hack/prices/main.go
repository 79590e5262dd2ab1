// Command prices updates the bundled price table from the AWS Price List API.
//
// Run `make prices`, or `go run ./hack/prices REGION…` in the root of the repository. It replaces the prices of the given
// regions in internal/prices/prices.json, and keeps those of other regions. The credentials need pricing:GetProducts.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/pricing"

	"github.com/quorate/quorate/internal/prices"
)

// maxAttempts is twice the SDK's default, because a region takes many requests and the API throttles them.
const maxAttempts = 6

func main() {
	file := flag.String("file", "internal/prices/prices.json", "the price table to update")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()

	if err := updateTable(ctx, os.Stdout, *file, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "prices:", err)
		os.Exit(1)
	}
}

// updateTable replaces the prices of the regions in file, and reports to out what it found. It writes the file only if all
// regions were fetched.
func updateTable(ctx context.Context, out io.Writer, file string, regions []string) error {
	if len(regions) == 0 {
		return errors.New("name at least one region, as in: go run ./hack/prices us-east-1")
	}

	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	table, err := prices.Parse(data)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}

	for _, name := range regions {
		cfg, err := config.LoadDefaultConfig(ctx,
			config.WithRegion(endpointRegion(name)),
			config.WithRetryMaxAttempts(maxAttempts),
		)
		if err != nil {
			return fmt.Errorf("load the AWS configuration: %w", err)
		}
		region, err := fetchRegion(ctx, pricing.NewFromConfig(cfg), name)
		if err != nil {
			return err
		}

		table.Regions[name] = region
		fmt.Fprintf(out, "%s: %d instance types of %s\n", name, len(region.Hourly), region.Date)
	}
	return writeTable(file, table)
}

// writeTable writes the table as JSON. It fails without writing if Quorate could not read the result.
func writeTable(file string, table prices.Table) error {
	data, err := json.MarshalIndent(table, "", " ")
	if err != nil {
		return fmt.Errorf("encode the price table: %w", err)
	}
	if _, err := prices.Parse(data); err != nil {
		return fmt.Errorf("AWS did not return a valid price list: %w", err)
	}
	return os.WriteFile(file, append(data, '\n'), 0o644)
}

// endpointRegion returns the region of the Price List API endpoint that serves the prices of region: cn-northwest-1 for
// China, and us-east-1 for all others.
func endpointRegion(region string) string {
	if strings.HasPrefix(region, "cn-") {
		return "cn-northwest-1"
	}
	return "us-east-1"
}
