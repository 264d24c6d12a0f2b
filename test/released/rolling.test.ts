/** A rolling upgrade from 0.10.0, which has the peer protocol of 0.11.0. */
import { testRollingUpgrade } from "./rolling.ts";

testRollingUpgrade("1e439ab");
