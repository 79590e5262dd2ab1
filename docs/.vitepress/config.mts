// The documentation as a site: make site. Pages are the Markdown files of docs/, as they appear in the repository.
import {readFileSync} from 'node:fs'
import {posix} from 'node:path'
import {defineConfig} from 'vitepress'

const repository = 'https://github.com/quorate/quorate'
const docs = new URL('..', import.meta.url)
const title = (page: string) => readFileSync(new URL(`${page}.md`, docs), 'utf8').match(/^# (.*)$/m)![1]
const entry = (page: string) => ({text: title(page), link: `/${page.replace(/index$/, '')}`})
const parts: {text: string, pages: string[]}[] = JSON.parse(readFileSync(new URL('sidebar.json', import.meta.url), 'utf8'))

export default defineConfig({
  title: 'Quorate',
  description: 'GitOps for highly available kops clusters on AWS, with rollouts that protect etcd quorum',
  base: process.env.BASE ?? '/',
  cleanUrls: true,
  srcExclude: ['node_modules/**'],
  outDir: '../dist/site',
  themeConfig: {
    nav: [{text: 'Get started', link: '/tutorials/try-quorate-locally'}, {text: 'Repository', link: repository}],
    sidebar: parts.map(({text, pages}) => ({text, items: pages.map(entry)})),
    outline: [2, 3],
    search: {provider: 'local'},
    editLink: {pattern: `${repository}/edit/main/docs/:path`},
  },
  markdown: {
    // What is not below docs/ is only in the repository.
    config: md => md.core.ruler.push('outside', state => {
      for (const token of state.tokens.flatMap(block => block.children ?? [])) {
        if (token.type === 'code_inline') token.attrSet('v-pre', '') // or Vue would evaluate {{…}} in it
        const to = token.attrGet('href')
        const path = to && !/^[a-z]+:|^#/.test(to) && posix.join('docs', posix.dirname(state.env.relativePath), to)
        if (path && !path.startsWith('docs/')) token.attrSet('href', `${repository}/blob/main/${path}`)
      }
    }),
  },
})
