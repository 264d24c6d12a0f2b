/** The views in the order of the navigation. A view is a component that gets its place in the address. */
import type { ComponentType } from "preact";
import { BucketsView } from "./buckets/buckets-view.tsx";
import { ConflictsView } from "./conflicts/conflicts-view.tsx";
import { HintsView } from "./hints/hints-view.tsx";
import { KeysView } from "./keys/keys-view.tsx";
import { LayoutView } from "./layout/layout-view.tsx";
import { OverviewView } from "./overview/overview-view.tsx";
import { RepairView } from "./repair/repair-view.tsx";
import { RingView } from "./ring/ring-view.tsx";
import type { Place } from "./shell/place.ts";

export interface View {
  /** `#/id`; empty for the one that is shown first. */
  readonly id: string;
  readonly title: string;
  /** Only a token with the role `admin` can load it. */
  readonly isForAdmins?: boolean;
  readonly Page: ComponentType<{ readonly place: Place }>;
}

export const VIEWS: readonly View[] = [
  { id: "", title: "Overview", Page: OverviewView },
  { id: "ring", title: "Ring", Page: RingView },
  { id: "buckets", title: "Buckets", Page: BucketsView },
  { id: "keys", title: "Keys", Page: KeysView },
  { id: "conflicts", title: "Conflicts", Page: ConflictsView },
  { id: "layout", title: "Layout", Page: LayoutView },
  { id: "repair", title: "Repair", Page: RepairView, isForAdmins: true },
  { id: "hints", title: "Hints", Page: HintsView, isForAdmins: true },
];
