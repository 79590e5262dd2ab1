package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/awsapi"
	"github.com/quorate/quorate/internal/durable"
	"github.com/quorate/quorate/internal/pricelist"
	"github.com/quorate/quorate/internal/prices"
)

// priceTable is the bundled table, with the regions on top whose prices this user has fetched.
func priceTable() (prices.Table, error) {
	table, err := prices.Bundled()
	if err != nil {
		return prices.Table{}, err
	}
	_, own, err := ownPrices()
	return table.With(own), err
}

// ownPrices are those that `quorate prices refresh` has written for this user, if there are any, and where they are.
func ownPrices() (file string, own prices.Table, err error) {
	folder, err := os.UserConfigDir()
	if err != nil {
		return "", own, nil //nolint:nilerr // a user without a configuration folder has no file in it
	}
	file = filepath.Join(folder, "quorate", "prices.json")
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return file, own, nil
	}
	if err == nil {
		own, err = prices.Parse(data)
	}
	if err != nil {
		return file, own, fmt.Errorf("%s: %w; correct it, or remove it", file, err)
	}
	return file, own, nil
}

func pricesCommand() *cobra.Command {
	var regions []string
	refresh := &cobra.Command{
		Use:     "refresh --region REGION",
		Short:   "Download current AWS list prices for cost estimates",
		Example: "  quorate prices refresh --region eu-central-1",
		Long: `Download list prices from the AWS Pricing API, and save them as
quorate/prices.json in your configuration folder. Prices of other regions are
kept. The credentials need pricing:GetProducts.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return refreshPrices(c, regions) },
	}
	refresh.Flags().StringSliceVar(&regions, "region", nil, "region to fetch; may be repeated")
	cobra.CheckErr(refresh.MarkFlagRequired("region"))
	c := &cobra.Command{Use: "prices", Short: "Manage the prices that plans use", Example: refresh.Example}
	c.AddCommand(refresh)
	return c
}

// refreshPrices writes the file only if every region answered.
func refreshPrices(c *cobra.Command, regions []string) error {
	file, own, err := ownPrices()
	if err != nil {
		return err
	}
	if file == "" {
		return errors.New("there is no configuration folder to keep prices in; set HOME or XDG_CONFIG_HOME")
	}
	for _, name := range regions {
		clients, err := awsapi.Load(c.Context(), awsapi.Options{Region: pricelist.Endpoint(name), SessionName: "quorate"})
		if err != nil {
			return explained(err)
		}
		region, missing, err := pricelist.Fetch(c.Context(), clients.Pricing, name)
		if err != nil {
			return explained(err)
		}
		own = own.With(prices.Table{Regions: map[string]prices.Region{name: region}})
		fmt.Fprintf(c.OutOrStdout(), "%s: %d instance types and %d rates of %s\n", name, len(region.Instances.Prices), len(region.Rates.Prices), region.Instances.Date)
		for _, rate := range missing {
			fmt.Fprintf(c.ErrOrStderr(), "%s: AWS's list has no single price of %s; it stays unknown\n", name, rate)
		}
	}
	data, err := json.Marshal(own)
	if err == nil {
		_, err = prices.Parse(data)
	}
	if err != nil {
		return fmt.Errorf("AWS did not return a valid price list: %w", err)
	}
	return durable.WriteJSON(file, own)
}
