import { expect, test } from "bun:test";
import { removalOf } from "../../../src/cli/links/link-removal.ts";

const at = (hosts: string) => hosts.replaceAll(/\w+/g, "http://$&:7001");
const link = (hosts: string, clusterId: string, state: "up" | "down" = "up", cluster = "us") => ({
  cluster,
  clusterId,
  state,
  addresses: at(hosts).split(","),
});
const replaced = [link("b1,b2", "x", "down"), link("b2,b4", "y")];

test.each([
  ["a lost cluster beside its replacement", replaced, at("b1"), ["b1,b2"]],
  ["the same by its id", replaced, "x", ["b1,b2"]],
  ["a lost cluster alone", [link("b1,b2", "x", "down")], at("b1"), ["b1,b2"]],
  ["one of two links to a cluster", [link("b1,b2", "x"), link("b3", "x")], at("b1"), ["b1,b2"]],
  ["a link without a name", [link("b1", "x", "down", at("b1")), link("b2", "x")], at("b1"), ["b1"]],
  ["all links of a name", [link("b1", "x", "down", at("b1")), link("us", "x")], "us", ["b1", "us"]],
])("unlink removes %s", (_, links, from, entries) => {
  const { gone, shortened } = removalOf("shop", links, from);
  expect([gone, shortened]).toEqual([entries.map(at), undefined]);
});

test.each(["us", at("b2")])("%s is refused if it fits two clusters", (from) => {
  expect(() => removalOf("shop", replaced, from)).toThrow("several links match");
});
