// search.js: ranks the book's sections for mdBook's search box.
//
// People type whole questions and paste whole log lines, so we can't require every word to match. But when mdBook
// accepts partial matches, common words drown out the one that matters. We keep its search box and its copy of the
// text, and rank with BM25, the standard formula in which rare words count most and repetition counts less and less.
//
// Pairs of adjacent words are indexed too, which favors a section that quotes an error message over one that happens
// to use the same words. A search for a glossary term starts with the page that its entry links to (see `build`).
"use strict";

/** @typedef {{ title: string, body: string, breadcrumbs: string }} SectionText */

/** @typedef {{ getDoc: (ref: number) => SectionText }} DocumentStore */

/**
 * The parts of mdBook's search library that we use.
 * @typedef {object} Elasticlunr
 * @property {(word: string) => string} stemmer Reduces a word to its stem, such as "watches" to "watch".
 * @property {(word: string) => string | undefined} stopWordFilter Returns undefined for words like "the".
 * @property {{ prototype: { documentStore: DocumentStore, search: (query: string) => Section[] } }} Index
 */

/** @typedef {{ unmark: () => Highlighter, mark: (words: string[]) => void }} Highlighter */

/**
 * @typedef {object} MdBookGlobals
 * @property {Elasticlunr} elasticlunr
 * @property {new (root: Element | null) => Highlighter} Mark
 * @property {{ doc_urls: string[], terms: [term: string, url: string][] }} search Loaded before the first search.
 */

/**
 * A heading and the text below it. It doubles as a search result, from which mdBook reads `ref` and `doc`.
 * @typedef {object} Section
 * @property {number} ref
 * @property {SectionText} doc
 * @property {string} url
 * @property {number} weight Multiplies its score.
 * @property {string[]} headingStems
 * @property {string[]} bodyStems
 * @property {string} text All the words in its body, with a space on both sides of each, for matching phrases.
 */

/**
 * @typedef {object} SearchIndex
 * @property {Section[]} sections
 * @property {Map<string, Map<Section, number>>} occurrences For each stem or pair, its weighted count in each section.
 * @property {string[]} vocabulary The known words, before stemming.
 */

(() => {
  const mdBook = /** @type {typeof window & MdBookGlobals} */ (window);
  const { elasticlunr } = mdBook;

  /** Words that readers use interchangeably. Each is indexed as the first of its group. */
  const SYNONYMS = `
    member node instance, kubernetes k8s, certificate cert, tls ssl, authentication auth, database db, memory ram,
    directory dir folder, configuration config, environment env, application app, flag option parameter, watch watcher,
    transaction txn, defragmentation defragment defrag, recover recovery, expire expiry, fail failure unable,
    delete del wipe erase purge, restart reboot, increase raise, shrink reduce, hang hung stuck freeze,
    large big huge, slow slowly slower, multiple multi several, maximum max, two 2, three 3, gib gb, mib mb,
    lose lost loss, take took taken, write wrote written, send sent, hold held, keep kept, break broke broken,
    lock mutex locker, oidc oauth sso, forget forgot forgotten`;

  /** Common in questions but rare in the book, so BM25 would mistake these words for the topic. */
  const FILLER = `question issue problem possible way help wanted please doubt understand clarification confused correct
    correctly properly reason actually really anyone whether need support example best good seem try getting using
    give such urgent someone various recommended suggestion advice proper`;

  /**
   * Most readers want to use etcd, so pages about our code and about teaching need a better match to come first. The
   * first pattern that matches a section's URL applies.
   */
  const URL_WEIGHTS = [
    { pattern: /#(exercises|questions)$/, weight: 0.6 },
    { pattern: /^how-to\/(troubleshooting|faq|tuning)/, weight: 1.2 }, // Each section is a self-contained answer.
    { pattern: /^(tutorials|how-to)\/|etcdctl/, weight: 1 },
    { pattern: /^(concepts|visualizer|reference)\//, weight: 0.85 },
    { pattern: /^(internals|teaching|project)\//, weight: 0.7 },
  ];
  const OTHER_URL_WEIGHT = 0.5;

  /** A page's introduction gets a slight edge over its other sections. */
  const PAGE_START_WEIGHT = 1.1;

  /** What a pair of words and a filler word are worth in a query, compared with an ordinary word. */
  const PAIR_WEIGHT = 0.3;
  const FILLER_WEIGHT = 0.3;

  /** What a word is worth in a heading and in the page's title, compared with a body of average length. */
  const HEADING_WEIGHT = 3;
  const PAGE_TITLE_WEIGHT = 2;

  /** BM25's k1: the count at which a word earns half its maximum score. Higher values reward repetition more. */
  const SATURATION = 1.8;

  /** BM25's b: how much a section's length dilutes its words, from 0 (not at all) to 1 (proportionally). */
  const LENGTH_PENALTY = 0.6;

  /** The bonuses that `rank` adds on top of BM25. */
  const EXACT_PHRASE_WEIGHT = 2;
  const MIN_PHRASE_WORDS = 3;
  const HEADING_BONUS = 0.5;

  /** @type {Map<string, string>} The stem of every word we've seen. */
  const stemCache = new Map();

  /** @type {Map<string, string>} Maps each stem in `SYNONYMS` to the first one in its group. */
  const synonyms = new Map();
  for (const group of SYNONYMS.split(",")) {
    const stems = group.trim().split(" ").map(elasticlunr.stemmer);
    for (const stem of stems) synonyms.set(stem, stems[0]);
  }

  const fillerStems = new Set(stemsOf(FILLER));

  // MARK: - From text to search terms

  /**
   * Unifies different spellings of the same thing. It's applied to both the book and the query.
   * @param {string} text
   */
  function normalizeSpelling(text) {
    const compounds = /\b(roll.back|keep.alive|back.up|shut.down|fail.over|(user|host).name)\b/gi;
    return text
      .replace(compounds, (compound) => compound.replace(/\W/, ""))
      .replace(/\b(\d+)([kmg]i?b)\b/gi, "$1 $2")
      .replace(/\b(data.?cent(er|re)|i?dc)s?\b/gi, "datacenter")
      .replace(/\bCAS\b/g, "compare and swap") // Otherwise it would match "CAs".
      // "Cannot" and "not" are stop words, but "cannot connect" and "not working" tell us the reader has a problem.
      .replace(/\b(can ?not|can.?t|won.t|could not|couldn.t|(not|doesn.t|don.t) work(ing)?)\b/gi, "fail")
      .replace(/n['’]t\b/gi, " not");
  }

  /**
   * Splits text into lowercase words. It drops endings like 's, and keeps numbers like 3.5.1 in one piece.
   * @param {string} text
   * @returns {string[]}
   */
  function splitWords(text) {
    const withoutEndings = text.toLowerCase().replace(/['’]\w\w?\b/g, "");
    return withoutEndings.match(/\d+(\.\d+)+|[a-z\d]+/g) ?? [];
  }

  /** @param {string} text */
  function keywordsOf(text) {
    return splitWords(normalizeSpelling(text)).filter(elasticlunr.stopWordFilter);
  }

  /**
   * Returns the stem that a word is indexed under, which it shares with its synonyms.
   * @param {string} word
   */
  function stemOf(word) {
    let stem = stemCache.get(word);
    if (stem === undefined) {
      stem = elasticlunr.stemmer(word);
      stemCache.set(word, stem);
    }
    return synonyms.get(stem) ?? stem;
  }

  /** @param {string} text */
  function stemsOf(text) {
    return keywordsOf(text).map(stemOf);
  }

  /**
   * Returns the stems, followed by each pair of adjacent ones.
   * @param {string[]} stems
   */
  function withPairs(stems) {
    const pairs = stems.slice(1).map((second, position) => `${stems[position]} ${second}`);
    return [...stems, ...pairs];
  }

  // MARK: - Indexing

  /** @param {string} url */
  function pageOf(url) {
    return url.split("#")[0];
  }

  /**
   * @param {DocumentStore} store
   * @returns {Section[]}
   */
  function readSections(store) {
    const urls = mdBook.search.doc_urls;
    return urls.map((url, ref) => {
      const doc = store.getDoc(ref);
      const startsPage = ref === 0 || pageOf(url) !== pageOf(urls[ref - 1]);
      const urlWeight = URL_WEIGHTS.find(({ pattern }) => pattern.test(url))?.weight ?? OTHER_URL_WEIGHT;
      return {
        ref,
        doc,
        url,
        weight: urlWeight * (startsPage ? PAGE_START_WEIGHT : 1),
        headingStems: stemsOf(doc.title),
        bodyStems: stemsOf(doc.body),
        text: ` ${splitWords(doc.body).join(" ")} `,
      };
    });
  }

  /**
   * @param {Section[]} sections
   * @returns {SearchIndex}
   */
  function buildIndex(sections) {
    /** @type {SearchIndex["occurrences"]} */
    const occurrences = new Map();

    /**
     * @param {Section} section
     * @param {string[]} stems
     * @param {number} weight
     */
    function countTerms(section, stems, weight) {
      for (const term of withPairs(stems)) {
        let counts = occurrences.get(term);
        if (!counts) {
          counts = new Map();
          occurrences.set(term, counts);
        }
        counts.set(section, (counts.get(section) ?? 0) + weight);
      }
    }

    // A word says more in a heading or a page's title than in the body, and more in a short body than in a long one.
    const averageLength = sections.reduce((sum, { bodyStems }) => sum + bodyStems.length, 0) / sections.length;
    for (const section of sections) {
      const pageTitle = section.doc.breadcrumbs.split(" » ").at(-2) ?? "";
      const dilution = 1 - LENGTH_PENALTY + LENGTH_PENALTY * section.bodyStems.length / averageLength;
      countTerms(section, section.headingStems, HEADING_WEIGHT);
      countTerms(section, stemsOf(pageTitle), PAGE_TITLE_WEIGHT);
      countTerms(section, section.bodyStems, 1 / dilution);
    }
    return { sections, occurrences, vocabulary: [...stemCache.keys()] };
  }

  // MARK: - Typos

  /**
   * Whether adding, dropping or replacing one letter, or swapping two adjacent ones, turns one word into the other.
   * @param {string} typed
   * @param {string} known
   */
  function isOneTypoApart(typed, known) {
    // Skip the common prefix, so that the typo is at the start of what's left.
    let prefixLength = 0;
    while (prefixLength < typed.length && typed[prefixLength] === known[prefixLength]) prefixLength++;
    const typedRest = typed.slice(prefixLength);
    const knownRest = known.slice(prefixLength);

    const hasExtraLetter = typedRest.slice(1) === knownRest;
    const hasMissingLetter = typedRest === knownRest.slice(1);
    const hasWrongLetter = typedRest.slice(1) === knownRest.slice(1);
    const hasSwappedLetters = typedRest[1] + typedRest[0] + typedRest.slice(2) === knownRest;
    return hasExtraLetter || hasMissingLetter || hasWrongLetter || hasSwappedLetters;
  }

  /**
   * Returns the query's keywords, replacing any that the book doesn't have with the most common similar word.
   * @param {string} query
   * @param {SearchIndex} index
   */
  function correctedKeywords(query, { vocabulary, occurrences }) {
    /** @param {string} word */
    const frequency = (word) => occurrences.get(stemOf(word))?.size ?? 0;
    /** @param {string[]} words */
    const mostCommon = (words) => words.sort((left, right) => frequency(right) - frequency(left))[0];

    const keywords = keywordsOf(query);
    return keywords.map((word, position) => {
      if (frequency(word) > 0 || fillerStems.has(stemOf(word))) return word;

      // The reader may still be typing the last word.
      if (position === keywords.length - 1) {
        const completions = vocabulary.filter((known) => known.startsWith(word));
        if (completions.length > 0) return mostCommon(completions);
      }

      // Short words and numbers resemble too many others to guess.
      if (!/^[a-z]{5,}$/.test(word)) return word;
      const corrections = vocabulary.filter((known) => known[0] === word[0] && isOneTypoApart(word, known));
      return corrections.length > 0 ? mostCommon(corrections) : word;
    });
  }

  // MARK: - Ranking

  /**
   * Returns the BM25 score of each section that contains any of the stems.
   * @param {string[]} queryStems
   * @param {SearchIndex} index
   */
  function scoreSections(queryStems, { sections, occurrences }) {
    /** @type {Map<Section, number>} */
    const scores = new Map();
    for (const term of new Set(withPairs(queryStems))) {
      const counts = occurrences.get(term);
      if (!counts) continue;

      // The fewer sections contain a term, the more it tells us about the ones that do.
      const stems = term.split(" ");
      let importance = Math.log(sections.length / counts.size);
      if (stems.some((stem) => fillerStems.has(stem))) importance *= FILLER_WEIGHT;
      if (stems.length > 1) importance *= PAIR_WEIGHT;

      for (const [section, count] of counts) {
        const termScore = section.weight * importance * count / (count + SATURATION);
        scores.set(section, (scores.get(section) ?? 0) + termScore);
      }
    }
    return scores;
  }

  /**
   * Returns the sections that match a query, best first.
   * @param {string} query
   * @param {SearchIndex} index
   */
  function rank(query, index) {
    const queryStems = correctedKeywords(query, index).map(stemOf);
    const phrase = splitWords(query);

    const results = [];
    for (const [section, baseScore] of scoreSections(queryStems, index)) {
      // Several words in exactly this order are probably an error message, which partial matches must not bury.
      const hasPhrase = phrase.length >= MIN_PHRASE_WORDS && section.text.includes(` ${phrase.join(" ")} `);
      const phraseWeight = hasPhrase ? EXACT_PHRASE_WEIGHT : 1;

      // The more of a heading the query covers, the less likely it is that the section is about something else.
      const { headingStems } = section;
      const coverage = headingStems.filter((stem) => queryStems.includes(stem)).length / (headingStems.length + 1);
      results.push({ section, score: baseScore * phraseWeight * (1 + HEADING_BONUS * coverage) });
    }
    return results.sort((left, right) => right.score - left.score).map(({ section }) => section);
  }

  /**
   * If the query is a glossary term, returns the sections that the glossary links to for it.
   * @param {string} query
   * @param {SearchIndex} index
   */
  function glossaryMatches(query, { sections }) {
    const stemmedQuery = stemsOf(query).join();
    const matches = [];
    for (const [term, target] of mdBook.search.terms) {
      if (stemsOf(term).join() !== stemmedQuery) continue;
      const section = sections.find(({ url }) => url === target || url.startsWith(`${target}#`));
      if (section) matches.push(section);
    }
    return matches;
  }

  /**
   * Keeps any one page from filling the results. Pages that cover many unrelated topics get more room.
   * @param {Section[]} results
   */
  function limitPerPage(results) {
    /** @type {Record<string, number>} */
    const counts = {};
    return results.filter(({ url }) => {
      const page = pageOf(url);
      const limit = /troubleshooting|faq|error-messages/.test(page) ? 3 : 2;
      counts[page] = (counts[page] ?? 0) + 1;
      return counts[page] <= limit;
    });
  }

  // MARK: - Hooking into mdBook

  /** @type {SearchIndex | undefined} Built on the first search. */
  let bookIndex;

  /** @param {string} query */
  elasticlunr.Index.prototype.search = function (query) {
    bookIndex ??= buildIndex(readSections(this.documentStore));
    const results = new Set([...glossaryMatches(query, bookIndex), ...rank(query, bookIndex)]);
    return limitPerPage([...results]);
  };

  // mdBook highlights the query's words on the page that the reader opens. For a question, that would include every
  // "a" and "I", even inside other words, so we redo it without the short words and stop words.
  const highlighted = new URLSearchParams(location.search).get("highlight");
  if (highlighted) {
    const words = highlighted.split(" ").filter((word) => word.length > 2 && stemsOf(word).length > 0);
    new mdBook.Mark(document.querySelector("main")).unmark().mark(words);
  }
})();
